import { hostname } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { type Act, type Actant, type ActorEvent, eventText } from '../../node/actor/actor-events.ts'
import { type ActorRef, Cancelled, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { checkLevelMs, checkLogLevel, type LogLevel, setLogLevel } from '../../node/actor/log.ts'
import { because } from '../../node/history/causes.ts'
import { bannedMemberOf } from '../../discovery/admission/banned-member.ts'
import { type DiscoveryEvent, onDiscoveryEvent } from '../../discovery/lookup/events.ts'
import { takeSnapshot } from '../../discovery/lookup/inspect.ts'
import { keepRecentEvents } from '../../discovery/lookup/recent-events.ts'
import type { SnapshotOptions } from '../../discovery/lookup/snapshot.ts'
import { DRAIN_OPTIONS } from '../../rpc/caller/drain-options.ts'
import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import { type FunctionKind, MAX_FUNCTION_ID } from '../../rpc/functions/exposed.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { MAX_TREE_CHILDREN, TREE_TIMEOUT_MS, treeTimeoutType } from '../events/actor-tree.ts'
import { requesterOf, EVENT_FLUSH_MS, readReason, showRequester } from '../runtime/requester.ts'
import { describeActor } from './describe-tree.ts'
import {
  isWanted,
  keyOf,
  latestOf,
  MAX_NAMED_ACTORS,
  MAX_RECALLED_ITEMS,
  type Observed,
  type ObserveRequest,
  type RecallBounds,
} from '../events/observed.ts'
import { encodeAct } from '../events/wire-acts.ts'
import { readVitalsOf, VITALS_OPTIONS } from './read-vitals.ts'
import { readAuditCopy, sendAuditCopies } from '../runtime/audit-copies.ts'
import { vouchingBuiltins } from '../placement/vouching.ts'
import { DRAINED } from '../process/planned-stop.ts'
import { setupBuiltins } from '../spawn/serve-setup.ts'

/** Default timeout for descendants to return their history. */
const RECALL_TIMEOUT_MS = 1_000

/** The built-in functions that members use to observe and control this actor. */
export function coreBuiltins(runtime: ActorRuntime): Partial<BuiltinTable> {
  const { rpc, children, actor, events, discovery } = runtime
  const news = runtime.options.parent === undefined ? keepRecentEvents(discovery) : undefined
  const note = (act: Act, by: Actant, details: { target?: ActorRef; what?: string; why?: string } = {}): ActorEvent => {
    const { target = actor, what, why } = details
    const { name, id } = target
    return events.emit({
      type: 'act',
      act,
      by,
      target: { name, id },
      ...(what === undefined ? {} : { what: eventText(what) }),
      ...(why === undefined ? {} : { why: eventText(why) }),
    })
  }
  const perform = (peer: string, id: unknown, kind: FunctionKind, as: unknown, args: unknown[]): unknown => {
    if (typeof id !== 'string' || id.length > MAX_FUNCTION_ID)
      throw new InvalidArgument('the function id is missing or too long')
    note('call', requesterOf(discovery, peer, as), { what: id })
    return rpc.perform(peer, id, kind, args)
  }
  return {
    tree: async (_peer, timeoutMs = TREE_TIMEOUT_MS) => {
      treeTimeoutType(timeoutMs, 'timeoutMs')
      return await describeActor(runtime, { timeoutMs: timeoutMs as number, children: MAX_TREE_CHILDREN })
    },
    vitals: async (_peer, roundTripMs = 0, brief = false) => {
      VITALS_OPTIONS.roundTripMs(roundTripMs, 'roundTripMs')
      return await readVitalsOf(runtime, roundTripMs as number, brief === true)
    },
    look: (_peer, options) => takeSnapshot(discovery, (options ?? {}) as SnapshotOptions),
    bans: () => runtime.options.files?.ledger.banned.map(bannedMemberOf) ?? [],
    observe: (_peer, request) => observe(runtime, readRequest(request), news?.recent() ?? []),
    ...setupBuiltins(runtime),
    setLogLevel: (peer, level, forMs, as) => {
      checkLogLevel(level as LogLevel)
      checkLevelMs(forMs as number | undefined)
      note('logLevel', requesterOf(discovery, peer, as), { what: level as string })
      setLogLevel(level as LogLevel, forMs as number | undefined)
      children.setLogLevel(level as LogLevel, forMs as number | undefined)
    },
    endChild: async (peer, id, force, why, as) => {
      const child = typeof id === 'string' ? children.find(id) : undefined
      if (child === undefined) throw new GreenroomError('NO_CHILD', `${actor.name} has no child with that peer id`)
      const by = requesterOf(discovery, peer, as)
      const reason = readReason(why)
      note(force === true ? 'kill' : 'cancel', by, { target: { name: child.name, id: child.id }, why: reason })
      if (force === true) await child.destroy(showRequester(by), reason)
      else await child.end(new Cancelled(showRequester(by), reason))
    },
    kill: async (peer, why, as) => {
      if (runtime.options.ownsProcess !== true)
        throw new GreenroomError(
          'NOT_KILLED',
          `${actor.name} is part of a service that owns process ${process.pid}: cancel it, or kill that process on ${hostname()}`,
        )
      const act = note('kill', requesterOf(discovery, peer, as), { why: readReason(why) })
      await Promise.all([sendAuditCopies(rpc, discovery, act), runtime.history?.flush()])
      setTimeout(() => process.kill(process.pid, 'SIGKILL'), EVENT_FLUSH_MS)
    },
    drain: async (peer, ms, why, as) => {
      const drainMs = ms === undefined ? undefined : DRAIN_OPTIONS.drainMs(ms, 'drainMs')
      const by = requesterOf(discovery, peer, as)
      const reason = readReason(why)
      const act = note('drain', by, { why: reason })
      const audited = runtime.options.parent === undefined ? sendAuditCopies(rpc, discovery, act) : undefined
      const [isComplete] = await Promise.all([runtime.drain.run(drainMs), audited, delay(EVENT_FLUSH_MS)])
      runtime.drain.stopReason ??= because(new Cancelled(showRequester(by), DRAINED + reason), act)
      runtime.scope.cancel(runtime.drain.stopReason)
      return isComplete
    },
    drainTree: async (peer, ms, isLast) => {
      const { parent, owner } = runtime.options
      if (peer !== parent?.id && peer !== owner?.id)
        throw new InvalidArgument(`only the parent or owner of ${actor.name} may call drainTree`)
      const drainMs = DRAIN_OPTIONS.drainMs(ms, 'drainMs')
      if (isLast !== true) return await runtime.drain.prepare(drainMs)
      // When its host drains, the owner's tree stays, and has to call elsewhere like everyone else.
      return await runtime.drain.run(drainMs, owner !== undefined && peer !== owner.id ? 'all' : 'other trees')
    },
    useService: (peer) => runtime.drain.addCaller(peer),
    memberDraining: async (peer, isLast) =>
      void (await Promise.all(
        runtime.drain.onMemberDraining.values().map((release) => release(peer, isLast === true)),
      )),
    ...vouchingBuiltins(runtime),
    witness: (peer, act) => events.keep(readAuditCopy(peer, act)),
    call: (peer, functionId, as, ...args) => perform(peer, functionId, 'value', as, args),
    stream: (peer, functionId, as, ...args) => perform(peer, functionId, 'stream', as, args),
  }
}

/** Yields the requested history as the first batch, then live items. */
async function* observe(
  runtime: ActorRuntime,
  request: ObserveRequest,
  news: readonly DiscoveryEvent[],
): AsyncGenerator<readonly Observed[]> {
  const { observation } = runtime
  const queue = observation.observe(request, request.below)
  const batches = queue.batches()
  const unlisten = request.discovery
    ? onDiscoveryEvent(runtime.discovery, (event) => queue.push({ discovery: event }))
    : undefined
  try {
    // The first batch confirms the subscription, so send it even when it is empty.
    if (request.recent === 0) yield []
    else {
      const bounds: RecallBounds = { timeoutMs: RECALL_TIMEOUT_MS, ...request, items: request.recent }
      const ofMesh = request.discovery ? news.map((event) => ({ discovery: event })) : []
      const wanted = ofMesh.filter((item) => isWanted(item, request))
      const before = latestOf([...(await observation.recall(bounds, request.below)), ...wanted], request.recent)
      yield before.map(encodeAct)
      const known = new Set<string | undefined>(before.flatMap((item) => keyOf(item) ?? []))
      // Items that arrived while the history was gathered may be in the history too.
      const meanwhile = queue.takeAll().filter((item) => !known.has(keyOf(item)))
      if (meanwhile.length > 0) yield meanwhile.map(encodeAct)
    }
    for await (const batch of batches) yield batch.map(encodeAct)
  } finally {
    unlisten?.()
    queue.close()
  }
}

function readRequest(request: unknown): ObserveRequest {
  const {
    events,
    level,
    below,
    recent,
    discovery = false,
    actors,
    timeoutMs,
  } = (request ?? {}) as Record<string, unknown>
  if (typeof events !== 'boolean' || typeof below !== 'boolean')
    throw new InvalidArgument('an observe request needs the boolean fields events and below')
  checkLogLevel(level as LogLevel)
  if (!(Number.isInteger(recent) && (recent as number) >= 0 && (recent as number) <= MAX_RECALLED_ITEMS))
    throw new InvalidArgument(`recent must be an integer from 0 to ${MAX_RECALLED_ITEMS}`)
  const isList = Array.isArray(actors) && actors.length <= MAX_NAMED_ACTORS
  if (actors !== undefined && actors !== null && !(isList && actors.every((one) => typeof one === 'string')))
    throw new InvalidArgument(`actors must be a list of at most ${MAX_NAMED_ACTORS} names or peer ids`)
  return {
    events,
    level: level as LogLevel,
    below,
    recent: recent as number,
    discovery: discovery === true,
    ...(timeoutMs === undefined ? {} : { timeoutMs: treeTimeoutType(timeoutMs, 'timeoutMs') }),
    ...(isList ? { actors: actors as string[] } : {}),
  }
}
