import { setTimeout as delay } from 'node:timers/promises'
import { areaLog } from '../../node/actor/log.ts'
import { type Cancelled, NotExposed, RemoteActorError } from '../../node/errors/errors.ts'
import { heldMs, HoldableTimer, SHUTDOWN } from '../../node/scopes/holds.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { now } from '../../node/scopes/clock.ts'
import { beginWait, endWait } from '../../node/scopes/waits.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { builtinId } from '../../rpc/functions/builtins.ts'
import type { Task } from '../../rpc/callee/task.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { ActorProcess } from '../process/actor-process.ts'
import type { Children } from '../process/children.ts'

/** Milliseconds of an operator's drain, unless the operator or the actor gives a time. */
export const DRAIN_MS = 30_000
/** A drain polls, so that calls do no work for it. */
const POLL_MS = 10

/**
 * Lets an actor finish its calls before it stops.
 *
 * 1. It leaves its groups and tells the actors that call it through a service or a pool. Gossip alone would not say
 *    when the last of their calls has arrived.
 * 2. It waits for those callers, and for the calls in flight. It still takes new calls, on which these may depend.
 * 3. Its children do the same. They come second, because its calls may use them.
 * 4. It refuses new calls, and waits for those that began in the meantime.
 */
export class Drain {
  /** Added by services, pools and the gateway. Each stops calling a draining actor, and waits for its calls to it. */
  readonly onMemberDraining = new Set<(peer: string) => Promise<void>>()
  /** Set by a gateway. The calls that it forwards for guests count as this actor's own. */
  gateway: { forwardedCalls(): Task[]; refuseCalls(): void } | undefined
  /** The cancel that stopped this actor after an operator's drain. */
  stopReason: Cancelled | undefined
  readonly #discovery: Discovery
  readonly #rpc: Rpc
  readonly #children: Children
  readonly #ownMs: number | undefined
  /** Peer ids of the actors that call this one through a service or a pool. */
  readonly #callers = new Set<string>()
  #askedMs: number | undefined
  /** The part of the time that steps 1 and 2 have left for step 4. */
  #leftMs = 0
  #preparing: Promise<boolean> | undefined
  #running: Promise<boolean> | undefined

  /** @param ownMs the actor's `drainMs` option */
  constructor(discovery: Discovery, children: Children, ownMs: number | undefined) {
    this.#discovery = discovery
    this.#rpc = discovery.rpc
    this.#children = children
    this.#ownMs = ownMs
  }

  get hasBegun(): boolean {
    return this.#preparing !== undefined
  }

  /** Whether SIGTERM and `leave()` have to wait for a drain. */
  get isWanted(): boolean {
    return !this.#discovery.scope.cancelled && (this.hasBegun || (this.#configuredMs() ?? 0) > 0)
  }

  /** The longest time that a drain takes: this actor's own, and then that of its slowest child. */
  get limitMs(): number {
    const ofChildren = this.#children.list().map((child) => this.#msOf(child))
    return Math.min(MAX_TIMEOUT_MS, this.#ms() + Math.max(0, ...ofChildren))
  }

  /** Registers a service caller. Returns false if it is too late for that. */
  addCaller(peer: string): boolean {
    if (this.hasBegun) return false
    const discovery = this.#discovery
    for (const id of this.#callers)
      if (discovery.state.registry.get(id) === undefined && !discovery.hasRoute(id)) this.#callers.delete(id)
    this.#callers.add(peer)
    return true
  }

  /**
   * Takes all four steps, after which the caller must stop the actor. Later calls wait for the first one. A cancel of the
   * actor ends the drain at once. Never rejects.
   *
   * @param askedMs replaces the `drainMs` of this actor and its descendants
   * @returns whether all calls have finished
   */
  run(askedMs?: number): Promise<boolean> {
    return (this.#running ??= this.prepare(askedMs).then(async (isComplete) => {
      this.#rpc.refuseCalls()
      this.gateway?.refuseCalls()
      return (await this.#finishCalls(this.#leftMs, [])) && isComplete
    }))
  }

  /** Takes steps 1 to 3, which is all that a descendant of a draining actor does. */
  prepare(askedMs?: number): Promise<boolean> {
    return (this.#preparing ??= this.#prepare(askedMs))
  }

  async #prepare(askedMs: number | undefined): Promise<boolean> {
    this.#askedMs = askedMs
    const ms = this.#ms()
    const deadline = now() - heldMs(SHUTDOWN) + ms
    this.#discovery.metadata.leaveAll()
    const isComplete = await this.#finishCalls(ms, [...this.#callers])
    this.#leftMs = Math.max(0, deadline + heldMs(SHUTDOWN) - now())
    if (!isComplete && !this.#discovery.scope.cancelled) {
      const running = [...new Set(this.#rpc.activeCalls().served.map(({ functionId }) => functionId))]
      if (this.gateway?.forwardedCalls().length) running.push('calls of guests')
      const what = running.length === 0 ? 'a caller has not answered' : `still running: ${running.join(', ')}`
      areaLog('nursery').warn(`the drain time of ${ms} ms is over (drainMs extends it); ${what}`)
    }
    const ofChildren = await Promise.all(this.#children.list().map(async (child) => await this.#drainChild(child)))
    return isComplete && !ofChildren.includes(false)
  }

  async #finishCalls(ms: number, callers: readonly string[]): Promise<boolean> {
    const begun = performance.now()
    const forwarded = new Set(this.gateway?.forwardedCalls())
    const isDone = (): boolean =>
      this.#rpc.activeCalls().served.every(({ since }) => since > begun) &&
      !this.gateway?.forwardedCalls().some((call) => forwarded.has(call))
    // A pool stops its worker after the last task. A cancel like that cuts nothing off.
    let wasIdleAtCancel = false
    const unlisten = this.#discovery.scope.onCancel(() => {
      wasIdleAtCancel = this.#rpc.activeCalls().served.length === 0 && !this.gateway?.forwardedCalls().length
    })
    const hasFinished = await this.#within(ms, 'draining its calls', async () => {
      // A caller that cannot be reached sends no more calls either.
      await Promise.allSettled(callers.map(async (id) => await this.#notify(id)))
      await pollUntil(isDone)
      return true
    })
    unlisten()
    return hasFinished || wasIdleAtCancel
  }

  async #notify(id: string): Promise<void> {
    const { name = '', addrs: addresses = [] } = this.#discovery.state.registry.get(id) ?? {}
    await this.#rpc.portal({ name, id, addresses }).call(builtinId('memberDraining'))
  }

  async #drainChild(child: ActorProcess): Promise<boolean> {
    const ms = this.#msOf(child)
    if (ms === 0) return true
    return await this.#within(ms, `draining ${child.name}`, async () => {
      const portal = this.#rpc.portal(await child.ready)
      return (await portal.call(builtinId('drainTree'), ms)) === true
    })
  }

  /** Returns false after a timeout or a cancel. A child that has ended, or is of an older build, has nothing to drain. */
  async #within(ms: number, what: string, work: () => Promise<boolean>): Promise<boolean> {
    const scope = new CancelScope(this.#discovery.scope)
    const timer = new HoldableTimer(SHUTDOWN, ms, () => scope.cancel(`its ${ms} ms were over`))
    return await scope.run(async () => {
      const wait = beginWait(what)
      try {
        // A frozen peer would not acknowledge the cancel, so that is not awaited.
        return await untilCancelled(scope, work())
      } catch {
        return !scope.cancelled
      } finally {
        timer.stop()
        scope.close()
        endWait(wait)
      }
    })
  }

  /** An actor without a `drainMs` takes the longest of its children, so that they drain when it is stopped. */
  #configuredMs(): number | undefined {
    const ofChildren = this.#children.list().flatMap(({ drainMs }) => drainMs ?? [])
    return this.#ownMs ?? (Math.max(0, ...ofChildren) || undefined)
  }

  #ms(): number {
    return this.#askedMs ?? this.#configuredMs() ?? DRAIN_MS
  }

  #msOf({ drainMs }: ActorProcess): number {
    return drainMs === 0 ? 0 : (this.#askedMs ?? drainMs ?? this.#ms())
  }
}

/** Asks an actor to tell this one when it drains. Returns false if it drains already. @throws if it cannot be reached */
export async function registerCaller(portal: Portal): Promise<boolean> {
  try {
    return (await portal.call(builtinId('useService'))) === true
  } catch (error) {
    // An older build lacks the built-in, and never drains. Without a grant, the call itself names the missing right.
    if ((error instanceof RemoteActorError && error.cause instanceof NotExposed) || isNotGranted(error)) return true
    throw error
  }
}

/** Waits until a condition holds. A cancel point. */
export async function pollUntil(isDone: () => boolean): Promise<void> {
  while (!isDone()) await delay(POLL_MS, undefined, { signal: currentScope().signal })
}
