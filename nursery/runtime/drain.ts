import { warnOfSlowness } from '../../node/actor/log.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { type Cancelled } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import { heldMs, HoldableTimer, SHUTDOWN } from '../../node/scopes/holds.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { now } from '../../node/scopes/clock.ts'
import { beginWait, endWait } from '../../node/scopes/waits.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { DRAIN_TREE, MEMBER_DRAINING, USE_SERVICE } from './builtins.ts'
import type { Refused } from '../../rpc/callee/callee.ts'
import { untilDelivered } from '../../rpc/callee/delivery.ts'
import type { Task } from '../../rpc/callee/task.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { ActorProcess } from '../process/actor-process.ts'
import type { Children } from '../process/children.ts'
import { asOrderly, finishMsOf } from '../process/orderly-end.ts'
import { holdableWait } from './teardown.ts'
import type { RuntimeOptions } from './runtime-options.ts'
import type { DrainedOutbox, DrainParticipant, ServedCaller, ServedCalls } from './drain-participant.ts'

/** An operator's drain, unless a `drainMs` is given. @limit Option */
const DRAIN_MS = 30_000

/**
 * Lets an actor finish its calls before it stops.
 *
 * 1. It leaves its groups and tells the actors that call it through a service or a pool. Gossip alone would not say
 *    when the last of their calls has arrived.
 * 2. It waits for those callers, and for the calls in flight. It still takes new calls, on which these may depend.
 * 3. Its children do the same. They come second, because its calls may use them.
 * 4. It refuses new calls, waits for those that began in the meantime, and then until the callers have every answer.
 * 5. Its children take steps 4 to 6.
 * 6. It waits until the messages that it has queued are sent.
 *
 * Other parts of the actor join these steps as a {@link DrainParticipant}.
 */
export class Drain {
  /** Add one when its work begins, and delete it if that work ends before the actor does. */
  readonly participants = new Set<DrainParticipant>()
  /** The cancel that stopped this actor after an operator's drain. */
  stopReason: Cancelled | undefined
  readonly #discovery: Discovery
  readonly #network: Network
  readonly #rpc: Rpc
  readonly #children: Children
  readonly #options: Pick<RuntimeOptions, 'drainMs' | 'parent' | 'owner'>
  /** Peer ids of the actors that call this one through a service or a pool. */
  readonly #callers = new Set<string>()
  /** Children that have used up their time. */
  readonly #overdue = new WeakSet<ActorProcess>()
  #askedMs: number | undefined
  /** The rest of this actor's own time, which steps 1, 2 and 4 share. */
  #leftMs = 0
  /** When the whole drain is over at the latest, by {@link drainClock}. */
  #deadline = 0
  #hasBegun = false
  #preparing: Promise<boolean> | undefined
  #running: Promise<boolean> | undefined

  constructor(discovery: Discovery, network: Network, children: Children, options: RuntimeOptions) {
    this.#discovery = discovery
    this.#network = network
    this.#rpc = discovery.rpc
    this.#children = children
    this.#options = options
  }

  get hasBegun(): boolean {
    return this.#hasBegun
  }

  /** Whether it waits for an `onDrain` handler, or for the clean-up of a deployed main function. */
  get awaitsUserCode(): boolean {
    return this.#userCode().length > 0
  }

  /** The milliseconds that are left for the orderly end which follows a complete drain; otherwise 0. */
  get finishMs(): number {
    return finishMsOf(this)
  }

  /** Whether SIGTERM and `leave()` have to wait for a drain. */
  get isWanted(): boolean {
    return !this.#discovery.scope.cancelled && (this.hasBegun || (this.#configuredMs() ?? 0) > 0)
  }

  /** Whether pools must start no task, because the stop could cut it off and nothing that the drain awaits needs it. */
  get holdsTasks(): boolean {
    if (!this.hasBegun || this.#discovery.scope.cancelled) return false
    return this.#rpc.userCalls().next().done === true && !this.awaitsUserCode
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
   * Takes all steps, after which the caller must stop the actor. Later calls wait for the first one. A cancel of the
   * actor ends the drain at once. Never rejects.
   *
   * @param askedMs replaces the `drainMs` of this actor and its descendants
   * @param refused a tree that stops as a whole keeps serving itself, because its main functions and clean-up still run
   * @returns whether all calls have finished, and their callers have the answers
   */
  run(askedMs?: number, refused: Refused = 'all'): Promise<boolean> {
    this.#running ??= this.#run(askedMs, refused)
    return this.#running
  }

  /**
   * Begins an orderly end. Unless a participant requires a drain, it only waits up to `ms` for plain calls and queued messages. The caller must then stop
   * the actor for the same reason. A cancel of the actor ends the wait at once. Never rejects.
   */
  async finish(reason: Cancelled, ms?: number): Promise<void> {
    const { scope } = this.#discovery
    if (finishMsOf(asOrderly(reason, ms)) === 0 || this.hasBegun || scope.cancelled) return
    if (this.participants.values().some(({ isRequired }) => isRequired)) {
      await this.run()
      return
    }
    // A function that awaits `leave()` must not wait for itself.
    const own = new Set(currentScope().lineage())
    const plainCalls = (): Task[] => this.#calls().filter((call) => !call.isEndless && !own.has(call))
    const finishWork = async (): Promise<void> => {
      if (this.#options.drainMs !== 0 && plainCalls().length > 0) await this.#finishCalls(plainCalls, reason)
      await this.flush()
    }
    // Either may reject for the actor's cancel, which only ends the wait.
    await holdableWait(finishMsOf(reason), untilCancelled(scope, scope.run(finishWork))).catch(() => {})
  }

  /** Waits until the queued messages are sent. Whatever stays unsent is logged when the actor ends. */
  async flush(): Promise<void> {
    await Promise.allSettled(this.#outboxes().map(async (outbox) => await outbox.flush()))
  }

  /** The actor's own tree is served at first, because the running calls may depend on its calls. */
  async #finishCalls(plainCalls: () => Task[], reason: Cancelled): Promise<void> {
    this.#discovery.metadata.leaveAll()
    this.#discovery.draining.abort()
    this.#discovery.finishing.abort()
    for (const refused of ['other trees', 'all'] as const) {
      this.#refuse(refused)
      // A guest's streams end with the gateway's connection, which it then replaces.
      for (const call of this.#rpc.userCalls()) if (call.isEndless) call.cancel(reason)
      await this.#untilAnswered(plainCalls())
    }
  }

  #refuse(refused: Refused): void {
    this.#rpc.refuseCalls(refused)
    for (const calls of this.#participantCalls()) calls.refuse()
  }

  /** Takes steps 1 to 3. */
  prepare(askedMs?: number): Promise<boolean> {
    this.#preparing ??= this.#prepare(askedMs)
    return this.#preparing
  }

  /**
   * Drains one child, which the caller must then stop.
   *
   * @param stopCalling called before the child waits for its last calls
   */
  async drainChild(child: ActorProcess, stopCalling: () => void): Promise<void> {
    const deadline = drainClock() + this.#msOf(child)
    await this.#askChild(child, false, deadline)
    stopCalling()
    await this.#askChild(child, true, deadline)
  }

  /** Stops calling another actor that drains, and waits for the calls to it. */
  async releasePeer(peer: string, isLast: boolean | undefined): Promise<void> {
    await Promise.all(this.participants.values().map(async (one) => await one.onPeerDraining?.(peer, isLast)))
  }

  async #run(askedMs: number | undefined, refused: Refused): Promise<boolean> {
    const isPrepared = await this.prepare(askedMs)
    const isFinished = await this.#finish(refused, isPrepared)
    // A drain that has finished in time is an orderly end, unless it has had to abandon some of the user's code.
    if (isPrepared && isFinished && !this.#discovery.scope.cancelled && !this.awaitsUserCode) asOrderly(this)
    return isPrepared && isFinished
  }

  async #prepare(askedMs: number | undefined): Promise<boolean> {
    this.#hasBegun = true
    this.#askedMs = askedMs
    this.#leftMs = this.#ms()
    this.#deadline = drainClock() + this.limitMs
    this.#discovery.metadata.leaveAll()
    this.#discovery.draining.abort()
    const begun = this.#calls()
    const silent = new Set(this.#callers)
    const hasFinished = await this.#spend('draining its calls', async () => {
      await Promise.all([
        ...[...silent].map(async (id) => await this.#notify(id, false).then(() => silent.delete(id))),
        ...[...this.participants].map(async (participant) => await participant.onBegin?.(this.#ms())),
      ])
      await this.#untilAnswered(begun)
    })
    if (!hasFinished) this.#warnOfCalls([...silent])
    const haveChildrenFinished = await this.#askChildren(false)
    return hasFinished && haveChildrenFinished
  }

  /** @param mayWarn false if the time was over before, and that has been logged */
  async #finish(refused: Refused, mayWarn: boolean): Promise<boolean> {
    const { parent, owner = parent } = this.#options
    const silent = refused === 'all' && owner !== undefined && this.#rpc.hasServed(owner.id) ? [owner.id] : []
    const unconfirmed = new Set<ServedCaller>()
    const hasFinished = await this.#spend('draining its last calls', async () => {
      // A round trip lets in the calls that are on their way. A frozen caller must leave time for those of the others.
      await this.#within(this.#leftMs / 2, 'waiting for calls in transit', async () => {
        await Promise.all(this.#servedCallers().map(async ({ connection }) => await untilDelivered(connection)))
      })
      currentScope().throwIfCancelled()
      // A supervisor keeps its new calls for the next incarnation.
      if (silent.length > 0) await this.#notify(silent[0]!, true).then(() => silent.pop())
      this.#refuse(refused)
      await this.#untilAnswered(this.#calls())
      for (const caller of this.#servedCallers()) unconfirmed.add(caller)
      await Promise.all(
        [...unconfirmed].map(async (caller) => {
          await caller.paced
          await untilDelivered(caller.connection)
          unconfirmed.delete(caller)
        }),
      )
    })
    this.#refuse(refused)
    if (!hasFinished && mayWarn) {
      const names = [...new Set([...unconfirmed].map(({ name }) => name))]
      if (names.length === 0) this.#warnOfCalls(silent)
      else this.#warn(this.#ms(), `the last answers may not have reached ${showNames(names)}`)
    }
    const haveChildrenFinished = await this.#askChildren(true)
    const haveEnded = await this.#endParticipants()
    // The actor warns of unsent messages when it ends.
    const isFlushed = await this.#flushOutboxes()
    return hasFinished && haveChildrenFinished && haveEnded && isFlushed
  }

  /** Returns whether it cut nothing off. */
  async #endParticipants(): Promise<boolean> {
    const ending = [...this.participants].filter((participant) => participant.onEnd !== undefined)
    if (ending.length === 0 || this.#discovery.scope.cancelled) return true
    return await this.#spend('cleaning up', async () => {
      await Promise.all(ending.map(async (participant) => await participant.onEnd?.(this.#leftMs)))
    })
  }

  #userCode(): string[] {
    return [...this.participants].flatMap(({ userCode }) => userCode ?? [])
  }

  /** Takes step 6. Returns whether it cut nothing off. */
  async #flushOutboxes(): Promise<boolean> {
    let isFlushed = true
    for (const outbox of this.#outboxes()) {
      const hasFinished = await this.#spend(outbox.label, () => outbox.flush())
      if (!hasFinished) isFlushed = false
    }
    return isFlushed
  }

  #outboxes(): DrainedOutbox[] {
    return [...this.participants].flatMap(({ outbox }) => outbox ?? [])
  }

  #participantCalls(): ServedCalls[] {
    return [...this.participants].flatMap(({ calls }) => calls ?? [])
  }

  #calls(): Task[] {
    return [...this.#rpc.userCalls(), ...this.#participantCalls().flatMap((calls) => calls.running())]
  }

  /** A drain polls, so that calls do no work for it. */
  async #untilAnswered(calls: readonly Task[]): Promise<void> {
    const awaited = new Set(calls)
    await pollUntil(() => !this.#calls().some((call) => awaited.has(call)))
  }

  #servedCallers(): ServedCaller[] {
    const callers = this.#participantCalls().flatMap((calls) => calls.callers())
    const unlisten = this.#network.eachConnection((connection) => {
      const id = connection.remotePeer.toString()
      if (this.#rpc.hasServed(id)) callers.push({ name: this.#nameOf(id), connection })
    })
    unlisten()
    return callers
  }

  /** A caller that cannot be reached sends no more calls either. */
  async #notify(id: string, isLast: boolean): Promise<void> {
    const { name = '', addrs: addresses = [] } = this.#discovery.state.registry.get(id) ?? {}
    const portal = this.#rpc.portal({ name, id, addresses })
    await ask(portal, MEMBER_DRAINING, isLast).catch(() => currentScope().throwIfCancelled())
  }

  async #askChildren(isLast: boolean): Promise<boolean> {
    const asked = this.#children.list().map(async (child) => await this.#askChild(child, isLast, this.#deadline))
    return !(await Promise.all(asked)).includes(false)
  }

  /** Has a child take steps 1 to 3, or the rest. A child that has ended has nothing to finish. */
  async #askChild(child: ActorProcess, isLast: boolean, deadline: number): Promise<boolean> {
    const ms = this.#msOf(child)
    if (ms === 0) return true
    if (this.#overdue.has(child)) return false
    let isComplete = true
    const leftMs = Math.max(0, Math.min(ms, deadline - drainClock()))
    const hasAnswered = await this.#within(leftMs, `draining ${child.name}`, async () => {
      const portal = this.#rpc.portal(await child.ready)
      isComplete = (await ask(portal, DRAIN_TREE, ms, isLast)) === true
    })
    if (!hasAnswered) this.#warn(ms, `${child.name} has not finished its calls`)
    if (!hasAnswered || !isComplete) this.#overdue.add(child)
    return hasAnswered && isComplete
  }

  /** Runs a step in this actor's own time. Returns whether it cut nothing off. */
  async #spend(what: string, work: () => Promise<void>): Promise<boolean> {
    const deadline = drainClock() + this.#leftMs
    // A pool stops its worker after the last task. A cancel like that cuts nothing off.
    let wasIdleAtCancel = false
    const unlisten = this.#discovery.scope.onCancel(() => {
      wasIdleAtCancel = this.#calls().length === 0
    })
    const hasFinished = await this.#within(this.#leftMs, what, work)
    unlisten()
    this.#leftMs = Math.max(0, deadline - drainClock())
    return hasFinished || wasIdleAtCancel
  }

  /** Returns false after a timeout or a cancel. An error of `work` means that there is nothing to wait for. */
  async #within(ms: number, what: string, work: () => Promise<void>): Promise<boolean> {
    const scope = new CancelScope(this.#discovery.scope)
    const timer = new HoldableTimer(SHUTDOWN, ms, () => scope.cancel(`its ${ms} ms were over`))
    return await scope.run(async () => {
      const wait = beginWait(what)
      try {
        // A frozen peer would not acknowledge the cancel, so that is not awaited.
        await untilCancelled(scope, work())
        return true
      } catch {
        return !scope.cancelled
      } finally {
        timer.stop()
        scope.close()
        endWait(wait)
      }
    })
  }

  /** @param silent peer ids of the callers that have not confirmed the drain */
  #warnOfCalls(silent: readonly string[]): void {
    const running = [...new Set(this.#rpc.activeCalls().served.map(({ functionId }) => functionId))]
    for (const calls of this.#participantCalls()) if (calls.running().length > 0) running.push(calls.label)
    running.push(...new Set(this.#userCode()))
    if (running.length > 0) this.#warn(this.#ms(), `still running: ${running.join(', ')}`)
    else if (silent.length === 0) this.#warn(this.#ms(), 'an answer is still being sent')
    else this.#warn(this.#ms(), `a caller has not answered: ${showNames(silent.map((id) => this.#nameOf(id)))}`)
  }

  #warn(ms: number, what: string): void {
    if (this.#discovery.scope.cancelled) return
    warnOfSlowness(
      'nursery',
      `the drain time of ${ms} ms is over (drainMs extends it, or --drain for a deployment); ${what}`,
    )
  }

  #nameOf(id: string): string {
    return this.#discovery.state.registry.get(id)?.name ?? `…${id.slice(-8)}`
  }

  /**
   * An actor without a `drainMs` takes the longest of its children, so that they drain when it is stopped. Participants
   * drain in the actor's own time, so they extend it.
   */
  #configuredMs(): number | undefined {
    if (this.#options.drainMs === 0) return 0
    const ownMs = this.#options.drainMs ?? longestDrainMs(this.#children.list())
    return Math.max(ownMs, longestDrainMs([...this.participants])) || undefined
  }

  #ms(): number {
    return this.#askedMs ?? this.#configuredMs() ?? DRAIN_MS
  }

  #msOf({ drainMs }: ActorProcess): number {
    return drainMs === 0 ? 0 : (this.#askedMs ?? drainMs ?? this.#ms())
  }
}

function longestDrainMs(parts: readonly { readonly drainMs?: number | undefined }[]): number {
  return Math.max(0, ...parts.map(({ drainMs = 0 }) => drainMs))
}

function showNames([first, ...others]: readonly string[]): string {
  return others.length === 0 ? first! : `${first} and ${others.length} more`
}

/** Milliseconds, without the time in which a debugger held the shutdown. */
function drainClock(): number {
  return now() - heldMs(SHUTDOWN)
}

/** Asks an actor to tell this one when it drains. Returns false if it drains already. @throws if it cannot be reached */
export async function registerCaller(portal: Portal): Promise<boolean> {
  try {
    return (await ask(portal, USE_SERVICE)) === true
  } catch (error) {
    // Without a grant, the call itself names the missing right.
    if (isNotGranted(error)) return true
    throw error
  }
}
