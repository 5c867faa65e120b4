// A replica's side of a workflow's queue. It takes slots, and decides whether a run or a step may begin here.
import { warnRarely } from '../../../node/actor/warn-rarely.ts'
import { hasEnded } from '../../kind/run-state.ts'
import { StoreFailed } from '../../store/store.ts'
import { readArguments } from '../format/journal.ts'
import { describeRun, refOf, type RunRef } from '../format/local-calls.ts'
import { type Run, slotOf, waitsOf } from '../format/run.ts'
import { isUncounted, needsToken, type TokenGrant } from '../format/slot-request.ts'
import type { Report, Take } from './hints.ts'
import { type Placement, placementOf, SHARED_PLACEMENT } from '../format/placement.ts'
import type { QueueContext } from './queue-context.ts'

interface WorkerHost {
  readonly isStopping: () => boolean
  readonly isPaused: (tenant?: string) => boolean
  /** Whether this replica is executing a run's function. */
  readonly isActive: (path: string) => boolean
  readonly report: (report: Report, mayWait?: boolean) => void
}

interface TakenSlot {
  readonly id: string
  token: TokenGrant
  /** The run's id when it spent the token. A restart gives the run a new id, and so needs a new token. */
  spentBy?: string
}

export class Worker {
  readonly #context: QueueContext
  readonly #host: WorkerHost
  /** By path. */
  readonly #slots = new Map<string, TakenSlot>()
  /** The number of slots whose `$take` has not committed yet. */
  #taking = 0
  /** The paths of the runs that are running here without a slot, or are about to. */
  readonly #withoutSlot = new Set<string>()
  /** Set when the replica is full, until it is half empty. Otherwise new runs could overtake the queued runs for ever. */
  #isSaturated = false
  #announcedCapacity = Infinity

  constructor(context: QueueContext, host: WorkerHost) {
    this.#context = context
    this.#host = host
  }

  /** Returns the number of slots that this replica can hold. When the capacity grows beyond that, a `room` hint follows. */
  announceCapacity(): number {
    this.#announcedCapacity = this.#capacity
    return this.#announcedCapacity
  }

  /** Lets a run bypass the queue, if its workflow has no limits and no pause, and this replica is not full. */
  admit(path: string): boolean {
    const { limits, perReplica } = this.#context.kind().workflow!
    if (limits !== undefined || this.#host.isPaused()) return false
    if (this.#withoutSlot.has(path)) return true
    const running = this.#withoutSlot.size + this.#slots.size + this.#taking
    this.#isSaturated = running >= (this.#isSaturated ? perReplica / 2 : perReplica)
    if (!this.#isSaturated) this.#withoutSlot.add(path)
    return !this.#isSaturated
  }

  /**
   * Commits `$take` for a granted slot. Frees the slot instead if the request is gone, or if this replica is full because
   * its capacity has shrunk.
   *
   * @throws StoreFailed
   */
  async take([, key, id, token, assumedCapacity]: Take): Promise<void> {
    const { calls, kind } = this.#context
    const ref = refOf(kind(), key)
    const isFull = assumedCapacity > this.#capacity && this.#slots.size + this.#taking >= this.#capacity
    if (isFull) {
      await calls.callOnce(ref, '$revoke', id)
      return this.#host.report(['free', id, true])
    }
    this.#taking += 1
    try {
      let outcome = await calls.call(ref, '$take', id, token)
      if (outcome === 'unplaced') outcome = await calls.call(ref, '$take', id, token, await this.#placeAgain(ref))
      if (outcome === 'gone') this.#host.report(['free', id, true])
    } finally {
      this.#taking -= 1
    }
  }

  /** Whether a step may begin now. Otherwise its run must go back to the queue. */
  mayAttempt(path: string, run: Run, stepId: string): boolean {
    const slot = this.#slots.get(path)
    if (this.#host.isPaused(run.tenant)) return false
    if (slot === undefined || slot.id !== slotOf(run)) return this.#context.kind().workflow!.limits === undefined
    if (slot.token !== 'noToken') return true
    const isRetry = waitsOf(run).some(({ id }) => id === stepId)
    return !isRetry && (slot.spentBy === run.id || !isUncounted(run))
  }

  /** Spends a run's token, if it has one. Call it when a step has begun. */
  spendToken(path: string, run: Run): void {
    const slot = this.#slots.get(path)
    if (slot?.token !== 'token') return
    slot.token = 'noToken'
    slot.spentBy = run.id
    this.#host.report(['begun', slot.id])
  }

  onSlotTaken(path: string, id: string, token: TokenGrant): void {
    this.#slots.set(path, { id, token })
    // This hint only lets the dispatcher drop the grant from its stored list sooner, so it waits for another hint.
    // If none follows, the dispatcher reads the run's row.
    if (token !== 'token') this.#host.report(['begun', id], true)
  }

  /** Reports that a running run has given its slot back. An unspent token is refunded if the run was cancelled, or will ask again. */
  reportRelease(path: string, id: string, run: Run): void {
    const slot = this.#slots.get(path)
    const hasToken = slot?.id === id && slot.token === 'token'
    const hasDoneNothing = hasEnded(run) ? run.status === 'cancelled' : needsToken(run)
    this.#slots.delete(path)
    this.#host.report(['free', id, hasToken && hasDoneNothing])
  }

  /** Updates the count of runs without a slot, after this replica has committed a run's row. */
  onCommit(path: string, runsHereWithoutSlot: boolean): void {
    if (runsHereWithoutSlot) this.#withoutSlot.add(path)
    else this.#dropWithoutSlot(path)
  }

  /** Stops counting a run unless this replica is executing it. */
  forgetIfInactive(path: string): void {
    if (this.#host.isActive(path)) return
    this.#slots.delete(path)
    this.#dropWithoutSlot(path)
  }

  /** Stops counting the runs that another replica has ended or taken over. */
  prune(): void {
    for (const path of [...this.#withoutSlot, ...this.#slots.keys()]) this.forgetIfInactive(path)
  }

  get #capacity(): number {
    return this.#host.isStopping() ? 0 : Math.max(0, this.#context.kind().workflow!.perReplica - this.#withoutSlot.size)
  }

  #dropWithoutSlot(path: string): void {
    if (this.#withoutSlot.delete(path) && this.#capacity > this.#announcedCapacity) this.#host.report(['room'])
  }

  /** Applies this code's `by` and `priority` to a run that other code has queued. */
  async #placeAgain(ref: RunRef): Promise<Placement> {
    const { calls } = this.#context
    try {
      const args = await readArguments(calls.loadTimer, ref.path, await calls.load(ref.path))
      return args === undefined ? SHARED_PLACEMENT : placementOf(ref.kind, args)
    } catch (error) {
      if (error instanceof StoreFailed) throw error
      warnRarely(ref.kind, 'store', `${describeRun(ref)} counts for the tenant '': correct 'by' or 'priority'`, error)
      return SHARED_PLACEMENT
    }
  }
}
