import { hostname } from 'node:os'
import { targetOf } from '../../../discovery/records/actor-info.ts'
import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { now } from '../../../node/scopes/clock.ts'
import { hold, SHUTDOWN } from '../../../node/scopes/holds.ts'
import { LoopTimer } from '../../../node/scopes/loop-timer.ts'
import { Task } from '../../../rpc/callee/task.ts'
import { PendingCall } from '../../../rpc/caller/pending-call.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { HoldSender, mergeReports, NOTHING_HELD } from '../hold-sender.ts'
import { DEBUG_LEASE_MS } from '../limits.ts'
import type { Frame, HoldOrder, HoldReport, HoldRound } from '../protocol.ts'

/** Returns the frames that made a call, if they were recorded. */
export type CallSites = (call: PendingCall) => Promise<readonly Frame[]>

interface StopHoldOptions {
  readonly callSites: CallSites
  onPauseChange(): void
  onClose(): void
}

/** Code that waits for the stop, and the call through which it waits. */
interface Work {
  readonly scope: CancelScope | undefined
  readonly call?: object
}

/**
 * What one actor holds for one stop. Holds travel up the calls and up the tree, as cancels travel down. Each is a lease
 * that only the stopped actor renews, so it ends however that actor does.
 */
export class StopHold {
  /** Whether the stopped actor's whole thread is paused. */
  isPause = false
  readonly #runtime: ActorRuntime
  readonly #options: StopHoldOptions
  readonly #sender: HoldSender
  readonly #releases = new Map<object, () => void>()
  #round: HoldRound
  #releasedRound = 0
  #spreadRound = 0
  #shutdownRound = 0
  #lease: LoopTimer | undefined

  constructor(runtime: ActorRuntime, round: HoldRound, options: StopHoldOptions) {
    this.#runtime = runtime
    this.#round = round
    this.#options = options
    this.#sender = new HoldSender(runtime.rpc)
  }

  /** Peer id of the stopped actor. */
  get actor(): string {
    return this.#round.actor
  }

  renew(round: HoldRound): void {
    if (round.round >= this.#round.round) this.#round = round
    this.#lease?.stop()
    this.#lease = new LoopTimer(DEBUG_LEASE_MS, () => this.close()).unref()
  }

  async apply(order: HoldOrder): Promise<HoldReport> {
    // A renewal can arrive after the release, by another path.
    if (this.#round.round <= this.#releasedRound) return NOTHING_HELD
    if (order.type === 'calls') return await this.#holdCalls(order.callee, order.ids[0], new Set(order.ids))
    if (order.type === 'paused') return await this.#holdForPause(order)
    if (order.type === 'child') await this.#holdChild(order.child)
    else void this.release()
    return NOTHING_HELD
  }

  /** Holds the scopes around some work, and the calls that it serves. Reports the callers of the first. */
  async holdWork(work: readonly Work[]): Promise<HoldReport> {
    const { self } = this.#runtime
    const served = new Map<string, Set<number>>()
    let deadline = Number.POSITIVE_INFINITY
    for (const { scope, call } of work) {
      deadline = Math.min(deadline, (call instanceof PendingCall ? call : scope)?.deadline ?? deadline)
      if (call !== undefined) this.#hold(call)
      for (const around of scope?.lineage() ?? []) {
        this.#hold(around)
        if (around instanceof Task) served.getOrInsert(around.peer, new Set()).add(around.id)
      }
    }
    const seconds = (deadline - now()) / 1_000
    const own =
      seconds > 0 && Number.isFinite(seconds) ? [`deadline in ${self.name} (${seconds.toFixed(1)} s left)`] : []
    const sent = [...served].map(([peer, ids]) => this.#send(peer, { type: 'calls', callee: self.id, ids: [...ids] }))
    await this.#holdShutdown()
    const { callers, held } = await mergeReports(sent)
    return { callers: work[0]?.scope?.call === undefined ? [] : callers, held: [...own, ...held] }
  }

  async release(): Promise<void> {
    this.#releasedRound = this.#round.round
    this.#releaseHere()
    await this.#sender.release(this.#round)
  }

  /** Other actors' leases expire by themselves. */
  close(): void {
    this.#lease?.stop()
    this.#releaseHere()
    this.#options.onClose()
  }

  #releaseHere(): void {
    for (const release of this.#releases.values()) release()
    this.#releases.clear()
    this.#setPause(false)
  }

  #setPause(isPause: boolean): void {
    if (this.isPause === isPause) return
    this.isPause = isPause
    this.#options.onPauseChange()
  }

  #hold(owner: object): void {
    this.#releases.getOrInsertComputed(owner, () => hold(owner))
  }

  /** @param chained the id of the call that is in the chain of callers @param ids default all calls */
  async #holdCalls(callee: string, chained: number | undefined, ids?: ReadonlySet<number>): Promise<HoldReport> {
    const { rpc, self } = this.#runtime
    const calls = rpc
      .callsTo(callee)
      .filter(
        ({ id, functionId, settled }) =>
          !settled && (ids?.has(id) ?? this.#runtime.rpc.builtins.runsUserCode(functionId)),
      )
      .sort((a, b) => Number(b.id === chained) - Number(a.id === chained))
    const [first] = calls
    if (first === undefined) return NOTHING_HELD
    const { callers, held } = await this.holdWork(calls.map((call) => ({ call, scope: call.scope })))
    if (first.id !== chained) return { callers: [], held }
    const sites = await this.#options.callSites(first)
    const frames = sites.length > 0 ? sites : [{ name: first.scope?.call?.functionId ?? '', file: '', line: 0 }]
    return { callers: [...frames.map((frame) => ({ ...frame, actor: self.name, host: hostname() })), ...callers], held }
  }

  async #holdChild(id: string): Promise<void> {
    const child = this.#runtime.children.find(id)
    if (child === undefined) return
    this.#hold(child.carrier)
    await Promise.all([this.#holdShutdown(), this.#send(this.#ownerOf(id), { type: 'child', child: id })])
  }

  async #holdShutdown(): Promise<void> {
    this.#hold(SHUTDOWN)
    if (this.#shutdownRound === this.#round.round) return
    this.#shutdownRound = this.#round.round
    const { options, self } = this.#runtime
    await this.#send(options.parent?.id, { type: 'child', child: self.id })
  }

  async #holdForPause(order: HoldOrder & { readonly type: 'paused' }): Promise<HoldReport> {
    const { options, self, children } = this.#runtime
    // A hosted actor may be unable to dial its owner, but its hosting root has a connection.
    const reports = [this.#send(this.#ownerOf(order.via), { ...order, via: self.id })]
    if (this.#spreadRound < this.#round.round) {
      this.#spreadRound = this.#round.round
      this.#setPause(true)
      reports.push(this.#holdCalls(this.actor, order.call?.caller === self.id ? order.call.id : undefined))
      const owned = children.list().filter(({ owner }) => owner === undefined)
      for (const id of [options.parent?.id, ...owned.map((child) => child.id)])
        if (id !== order.via) reports.push(this.#send(id, { ...order, via: self.id }))
      await this.#holdChild(this.actor)
    }
    return await mergeReports(reports)
  }

  #ownerOf(child: string): string | undefined {
    const owner = this.#runtime.children.find(child)?.owner?.id
    return owner === this.#runtime.self.id ? undefined : owner
  }

  /** Skips observers, which have no record and serve no calls. */
  async #send(id: string | undefined, order: HoldOrder): Promise<HoldReport> {
    if (id === undefined || (this.isPause && id === this.actor)) return NOTHING_HELD
    const { discovery, options } = this.#runtime
    const record = discovery.state.registry.stored(id)?.record
    const target =
      record === undefined ? [options.parent, options.owner].find((one) => one?.id === id) : targetOf(record)
    return target === undefined ? NOTHING_HELD : await this.#sender.send(target, this.#round, order)
  }
}
