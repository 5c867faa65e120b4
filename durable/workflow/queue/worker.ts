// A replica's side of a workflow's queue. It takes slots, and decides whether a run or a step may begin here.
import { warnRarely } from '../../../node/actor/warn-rarely.ts'
import { hasEnded } from '../../kind/run-state.ts'
import { StoreFailed } from '../../store/store.ts'
import { readArguments } from '../format/journal.ts'
import { describeRun, refOf, type RunRef } from '../format/local-calls.ts'
import { type Run, slotOf, waitsOf } from '../format/run.ts'
import type { TokenGrant } from '../format/slot-request.ts'
import type { Report, Take } from './hints.ts'
import { type Placement, placementOf, SHARED_PLACEMENT } from '../format/placement.ts'
import type { QueueContext } from './queue-context.ts'
import { isUncounted, needsToken } from '../format/slot-request.ts'

interface WorkerHost {
  readonly isStopping: () => boolean
  readonly isPaused: (tenant?: string) => boolean
  /** Whether a run's function is at work here. */
  readonly isActive: (path: string) => boolean
  readonly report: (report: Report, mayWait?: boolean) => void
}

interface Slot {
  readonly id: string
  grant: TokenGrant
  /** The id that the run had when it spent its token. A restart changes that. */
  spentBy?: string
}

export class Worker {
  readonly #context: QueueContext
  readonly #host: WorkerHost
  /** By path. */
  readonly #slots = new Map<string, Slot>()
  #taking = 0
  /** The paths of the runs that are running here without a slot, or are about to. */
  readonly #direct = new Set<string>()
  /** Set from being full until being half empty, so that new runs do not overtake the queued ones for ever. */
  #isCrowded = false
  #reportedRoom = Infinity

  constructor(context: QueueContext, host: WorkerHost) {
    this.#context = context
    this.#host = host
  }

  /** Returns the number of slots that this replica can hold, and reports when that grows. */
  announceRoom(): number {
    this.#reportedRoom = this.#room
    return this.#reportedRoom
  }

  /** Lets a run go on here without the queue, if its workflow has no limits and there is room. */
  admit(path: string): boolean {
    const { limits, perReplica } = this.#context.kind().workflow!
    if (limits !== undefined || this.#host.isPaused()) return false
    if (this.#direct.has(path)) return true
    const running = this.#direct.size + this.#slots.size + this.#taking
    this.#isCrowded = running >= (this.#isCrowded ? perReplica / 2 : perReplica)
    if (!this.#isCrowded) this.#direct.add(path)
    return !this.#isCrowded
  }

  /** Takes a slot for a run, or returns it. @throws StoreFailed */
  async take([, key, id, grant, assumedRoom]: Take): Promise<void> {
    const { calls, kind } = this.#context
    const ref = refOf(kind(), key)
    const isFull = assumedRoom > this.#room && this.#slots.size + this.#taking >= this.#room
    if (isFull) {
      await calls.callOnce(ref, '$revoke', id)
      return this.#host.report(['free', id, true])
    }
    this.#taking += 1
    try {
      let outcome = await calls.call(ref, '$take', id, grant)
      if (outcome === 'unplaced') outcome = await calls.call(ref, '$take', id, grant, await this.#placeAgain(ref))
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
    if (slot.grant !== 'noToken') return true
    const isRetry = waitsOf(run).some(({ id }) => id === stepId)
    return !isRetry && (slot.spentBy === run.id || !isUncounted(run))
  }

  /** Spends a run's token, if it has one. Call it when a step has begun. */
  spendToken(path: string, run: Run): void {
    const slot = this.#slots.get(path)
    if (slot?.grant !== 'token') return
    slot.grant = 'noToken'
    slot.spentBy = run.id
    this.#host.report(['begun', slot.id])
  }

  onSlotTaken(path: string, id: string, grant: TokenGrant): void {
    this.#slots.set(path, { id, grant })
    // It only shortens the window. If no other hint follows, the dispatcher reads the row.
    if (grant !== 'token') this.#host.report(['begun', id], true)
  }

  /** Reports that a running run has given its slot back. One that has only begun to wait keeps no token. */
  reportRelease(path: string, id: string, run: Run): void {
    const slot = this.#slots.get(path)
    const hasToken = slot?.id === id && slot.grant === 'token'
    const hasDoneNothing = hasEnded(run) ? run.status === 'cancelled' : needsToken(run)
    this.#slots.delete(path)
    this.#host.report(['free', id, hasToken && hasDoneNothing])
  }

  /** Takes a row that this replica has committed. */
  onCommit(path: string, isDirect: boolean): void {
    if (isDirect) this.#direct.add(path)
    else this.#dropDirect(path)
  }

  /** Forgets a run that is not at work here after all. */
  forgetIfInactive(path: string): void {
    if (this.#host.isActive(path)) return
    this.#slots.delete(path)
    this.#dropDirect(path)
  }

  /** Forgets the runs that another replica has ended or taken. */
  prune(): void {
    for (const path of [...this.#direct, ...this.#slots.keys()]) this.forgetIfInactive(path)
  }

  get #room(): number {
    return this.#host.isStopping() ? 0 : Math.max(0, this.#context.kind().workflow!.perReplica - this.#direct.size)
  }

  #dropDirect(path: string): void {
    if (this.#direct.delete(path) && this.#room > this.#reportedRoom) this.#host.report(['room'])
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
