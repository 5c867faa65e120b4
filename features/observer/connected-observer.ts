import type { BannedMember } from '../../discovery/records/ban.ts'
import { FIND_OPTIONS, type FindOptions, selectMembers } from '../../discovery/lookup/selection.ts'
import {
  type DiscoverySnapshot,
  type MemberSnapshot,
  SNAPSHOT_OPTIONS,
  type SnapshotOptions,
} from '../../discovery/shell/snapshot.ts'
import { type ActorRef, GreenroomError, RemoteActorError } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { checkLogLevel, LOG_LEVELS, type LogLevel } from '../../node/actor/log.ts'
import type { LogLine } from '../../node/actor/log-buffer.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { DRAIN_OPTIONS, type DrainOptions, type DrainOutcome } from '../../rpc/caller/call-options.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { BANS } from '../../discovery/admission/builtins.ts'
import { END_CHILD, KILL } from '../../nursery/runtime/builtins.ts'
import { SET_LOG_LEVEL } from '../../nursery/events/builtins.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { MAX_REASON } from '../../nursery/runtime/requester.ts'
import { type ActorTree, TREE_TIMEOUT_MS } from '../../nursery/events/actor-tree.ts'
import { describeTree, TREE_OPTIONS, type TreeOptions } from '../../nursery/inspect/describe-tree.ts'
import { followMesh, type FollowRequest, RECALLED_MS } from './follow-mesh.ts'
import type {
  ActionOutcome,
  EventOptions,
  Gap,
  LogOptions,
  MeshEvent,
  MeshObserver,
  MeshTrees,
} from './mesh-observer.ts'
import { MAX_NAMED_ACTORS, MAX_RECALLED_ITEMS, refOf } from '../../nursery/events/observed.ts'
import { LOG_LEVEL_OPTIONS } from './set-log-level.ts'
import { askAll, askWithin, isSilence, OBSERVER_ACK_MS, unanswered } from '../../nursery/inspect/ask-all.ts'
import type { ObserverConnection } from './observer-connection.ts'

/** The timeout of an operator's request, such as a kill or a change of the log level. @limit Internal */
export const ACT_TIMEOUT_MS = 5_000
/** Default number of past log lines. */
const RECENT_LINES = 100

const EVENT_OPTIONS: OptionTypes<EventOptions> = {
  recent: option.integer(0, MAX_RECALLED_ITEMS),
  follow: option.boolean,
  actors: option.list(option.string(), MAX_NAMED_ACTORS),
  ...TREE_OPTIONS,
}
const LOG_OPTIONS: OptionTypes<LogOptions> = { ...EVENT_OPTIONS, level: option.oneOf(LOG_LEVELS) }
const END_OPTIONS = { reason: option.string(MAX_REASON) }

/** Implements MeshObserver by calling actors' built-in functions. */
export class ConnectedObserver implements MeshObserver {
  readonly #connection: ObserverConnection

  constructor(connection: ObserverConnection) {
    this.#connection = connection
  }

  get mesh(): string {
    return this.#connection.mesh
  }

  get self(): ActorRef {
    return refOf(this.#connection.self)
  }

  get via(): ActorRef {
    return refOf(this.#connection.gate)
  }

  async snapshot(options: SnapshotOptions = {}): Promise<DiscoverySnapshot> {
    return await this.#connection.snapshot(readOptions('snapshot', options, SNAPSHOT_OPTIONS))
  }

  async members(options: FindOptions = {}): Promise<MemberSnapshot[]> {
    return selectMembers(await this.#connection.members(), options)
  }

  async bans(): Promise<BannedMember[]> {
    const roots = await this.#connection.roots()
    const { gate } = this.#connection
    // Only roots store bans.
    const root = roots.find(({ id }) => id === gate.id) ?? roots[0] ?? gate
    return await askWithin(ACT_TIMEOUT_MS, async () => await ask(this.portal(root), BANS))
  }

  portal(member: Target): Portal {
    return this.#connection.portal(member)
  }

  async trees(options: TreeOptions = {}): Promise<MeshTrees> {
    const { timeoutMs = TREE_TIMEOUT_MS } = readOptions('trees', options, TREE_OPTIONS)
    // Descendants must time out first, so that their root can still answer.
    const askTree = async (root: Target): Promise<ActorTree> =>
      await describeTree(this.portal(root), { timeoutMs: timeoutMs * 0.9 })
    const answers = await askAll(await this.#connection.roots(), askTree, timeoutMs)
    return {
      trees: answers.flatMap(({ value }) => value ?? []),
      silent: unanswered(answers).map(({ actor, silent }) => ({ actor: refOf(actor), why: silent })),
    }
  }

  events(options: EventOptions = {}): AsyncGenerator<MeshEvent, void> {
    const { recent = 0, follow = true, actors, timeoutMs = RECALLED_MS } = readOptions('events', options, EVENT_OPTIONS)
    const request: FollowRequest = {
      events: true,
      level: 'silent',
      discovery: true,
      recent,
      timeoutMs,
      follow,
      ...(actors === undefined ? {} : { actors }),
    }
    return followMesh(this.#connection, request, (followed): MeshEvent | undefined => {
      if ('gap' in followed) return followed.gap
      const { item, from } = followed
      if ('event' in item) return item.event
      return 'discovery' in item ? { ...item.discovery, seenBy: refOf(from) } : undefined
    })
  }

  logs(options: LogOptions = {}): AsyncGenerator<LogLine | Gap, void> {
    const checked = readOptions('logs', options, LOG_OPTIONS)
    const { recent = RECENT_LINES, level = 'trace', follow = false, actors, timeoutMs = RECALLED_MS } = checked
    const request: FollowRequest = {
      events: false,
      level,
      discovery: false,
      recent,
      timeoutMs,
      follow,
      ...(actors === undefined ? {} : { actors }),
    }
    return followMesh(this.#connection, request, (followed): LogLine | Gap | undefined => {
      if ('gap' in followed) return followed.gap
      return 'line' in followed.item ? followed.item.line : undefined
    })
  }

  async setLogLevel(
    level: LogLevel,
    options: FindOptions & { readonly forMs?: Milliseconds } = {},
  ): Promise<ActionOutcome[]> {
    const { forMs, where } = readOptions('setLogLevel', options, { ...FIND_OPTIONS, ...LOG_LEVEL_OPTIONS })
    checkLogLevel(level)
    const members = await this.#connection.members()
    const chosen =
      where === undefined ? members.filter(({ parent }) => parent === null) : selectMembers(members, { where })
    const set = async (member: Target): Promise<void> =>
      await ask(this.portal(member), SET_LOG_LEVEL, level, forMs, this.self.name)
    const answers = await askAll(chosen, set, ACT_TIMEOUT_MS)
    return answers.map(({ actor, silent }) => ({ actor: refOf(actor), ...(silent !== undefined && { why: silent }) }))
  }

  async cancel(member: MemberSnapshot, options: { readonly reason?: string } = {}): Promise<void> {
    const { reason } = readOptions('cancel', options, END_OPTIONS)
    try {
      await this.#connection.portal(member).cancelActor(reason === undefined ? {} : { reason })
    } catch (error) {
      if (!isSilence(error) || member.parent === null) throw error
      await this.#endByParent(member, false, reason)
    }
  }

  async drain(member: MemberSnapshot, options: DrainOptions = {}): Promise<DrainOutcome> {
    const checked = readOptions('drain', options, { ...DRAIN_OPTIONS, ...END_OPTIONS })
    try {
      await this.#ping(member)
    } catch (cause) {
      if (!isSilence(cause)) throw cause
      throw new GreenroomError('NOT_ENDED', `${member.name} does not answer, so it cannot drain: cancel it`, { cause })
    }
    return await promptly(async () => await this.#connection.portal(member).drainActor(checked))
  }

  async kill(member: MemberSnapshot, options: { readonly reason?: string } = {}): Promise<void> {
    const { reason } = readOptions('kill', options, END_OPTIONS)
    if (member.parent !== null) return await this.#endByParent(member, true, reason)
    try {
      await askWithin(ACT_TIMEOUT_MS, async () => await ask(this.portal(member), KILL, reason, this.self.name))
    } catch (error) {
      if (!isSilence(error)) throw refusalIn(error)
      throw new GreenroomError(
        'NOT_ENDED',
        `${member.name} does not answer, and a root has no parent to kill it: kill the process on its machine`,
        { cause: error },
      )
    }
  }

  async leave(): Promise<void> {
    await this.#connection.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.leave()
  }

  async #endByParent(member: MemberSnapshot, force: boolean, reason: string | undefined): Promise<void> {
    const parent = (await this.#connection.members()).find(({ id }) => id === member.parent)
    if (parent === undefined)
      throw new GreenroomError('NOT_ENDED', `cannot stop ${member.name}: its parent has left the mesh`)
    try {
      // The request itself has no timeout, because it lasts for the child's grace period.
      await this.#ping(parent)
      await promptly(async () => await ask(this.portal(parent), END_CHILD, member.id, force, reason, this.self.name))
    } catch (error) {
      if (!isSilence(error)) throw refusalIn(error)
      const message = `cannot stop ${member.name}: its parent ${parent.name} does not answer`
      throw new GreenroomError('NOT_ENDED', message, { cause: error })
    }
  }

  async #ping(target: Target): Promise<void> {
    await askWithin(ACT_TIMEOUT_MS, async () => await this.#connection.ping(target))
  }
}

/** Makes a request without a timeout, which a cancel still ends promptly. */
async function promptly<T>(ask: () => Promise<T>): Promise<T> {
  const scope = new CancelScope(currentScope())
  scope.ackMs = OBSERVER_ACK_MS
  return await scope.run(ask).finally(() => scope.close())
}

/** Unwraps a remote refusal, so that the caller sees its code instead of a RemoteActorError. */
function refusalIn(error: unknown): unknown {
  const cause = error instanceof RemoteActorError ? error.cause : undefined
  return cause instanceof GreenroomError ? new GreenroomError(cause.code, cause.message, { cause }) : error
}
