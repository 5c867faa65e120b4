import { backoffMs, equalJitter } from '../../node/async/backoff.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { now, startTimer } from '../../node/scopes/clock.ts'
import { Cancelled, describeDeath, describeError, TooManyRestarts } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import { Semaphore } from '../../node/async/semaphore.ts'
import type { ExitKind } from '../process/actor-process.ts'
import type { ChildRecorder } from '../events/report.ts'
import {
  affected,
  countRestart,
  HOST_WAIT_MS,
  MAX_PLANNED_BOOTS,
  nextAttempt,
  PLANNED_RESTART_MS,
  type RestartPolicy,
  type RestartLimits,
  type RestartStrategy,
  shouldRestart,
} from './restart-policy.ts'
import { asCause, because } from '../../node/history/causes.ts'

/** How a child ended. */
export interface ChildExit {
  readonly kind: ExitKind
  /** The thrown value, for an abnormal exit. */
  readonly error?: unknown
  /** Says why, if the child was drained or its hosting root has left. `kind` still decides whether it is restarted. */
  readonly planned?: string | undefined
}

/** An actor or task that a supervisor can restart. */
export interface Supervised {
  readonly name: string
  readonly restart: RestartPolicy
  readonly recorder: ChildRecorder
  /** Resolves if the child is cancelled while it waits for a restart. */
  readonly givenUp?: Promise<void>
  /** Whether `givenUp` has resolved. */
  readonly isGivenUp?: boolean
  /** Resolves when the child is running. `onExit` is called once later, unless `stop` is called first. */
  start(onExit: (exit: ChildExit) => void): Promise<void>
  /** Settles when the process of the latest `start` has booted. Its set-up comes afterwards. */
  readonly booted?: Promise<unknown> | undefined
  /** Whether `start` threw this error because no hosting root took the child. */
  foundNoHost?(error: unknown): boolean
  /** Lets a running child finish its calls. `stop` must follow. */
  drain?(): Promise<void>
  /** Stops a running or starting child and waits for it. @throws any error from its shutdown */
  stop(reason: Cancelled): Promise<void>
  /** Called when the child has ended and will not be restarted. */
  finished(exit: ChildExit): void
}

interface Slot {
  readonly child: Supervised
  readonly restart: RestartPolicy
  readonly done: PromiseWithResolvers<void>
  /** `new` lasts until the first start completes. Group restarts skip a `new` child. */
  state: 'new' | 'starting' | 'up' | 'down' | 'finished'
  /** Counts starts, so that exits of earlier incarnations can be ignored. */
  incarnation: number
  startedAt: number
  attempt: number
  /** Serialises this child's restarts under `one-for-one`. */
  queue: Promise<void>
}

export interface SupervisorOptions {
  /** Name of the supervising actor, for cancellation reasons. */
  readonly actor: string
  readonly settings: RestartLimits & { readonly strategy: RestartStrategy }
  /** Called once when no more restarts are allowed, and with each error that a child throws while the nursery shuts down. */
  readonly onFailure: (error: unknown) => void
}

const log = areaLog('nursery')
const isStarting = ({ state }: Slot): boolean => state === 'starting' || state === 'new'

/** Keeps children running, as Erlang/OTP's `supervisor` does: carries out what `restart-policy.ts` decides. */
export class Supervisor {
  readonly #options: SupervisorOptions
  /** In start order. */
  readonly #slots = new Set<Slot>()
  readonly #closing = Promise.withResolvers<void>()
  /** Each child waits at most once, so the nursery's limit bounds this queue. */
  readonly #plannedBoots = new Semaphore(MAX_PLANNED_BOOTS, Infinity, () => new RangeError('too many restarts wait'))
  #restarts: readonly number[] = []
  #queue = Promise.resolve()
  #reason: Cancelled | undefined
  #gaveUp = false

  constructor(options: SupervisorOptions) {
    this.#options = options
  }

  /**
   * Starts and supervises a child. `done` resolves when the child has ended and will not be restarted.
   *
   * @throws the error of the first start, which is not retried
   */
  async add(child: Supervised): Promise<{ readonly done: Promise<void> }> {
    const slot: Slot = {
      child,
      restart: child.restart,
      done: Promise.withResolvers(),
      state: 'new',
      incarnation: 0,
      startedAt: 0,
      attempt: 0,
      queue: Promise.resolve(),
    }
    this.#slots.add(slot)
    try {
      await this.#start(slot)
    } catch (error) {
      this.#finish(slot, error instanceof Cancelled ? { kind: 'shutdown' } : { kind: 'abnormal', error })
      throw error
    }
    return { done: slot.done.promise }
  }

  /** Stops all children one at a time, in reverse start order. */
  async close(reason: Cancelled): Promise<void> {
    if (this.#reason !== undefined) return
    this.#reason = reason
    this.#closing.resolve()
    const all = [...this.#slots].reverse()
    // Children that are still starting have nothing to clean up, so stop them at once.
    const starting = new Map(all.filter(isStarting).map((slot) => [slot, this.#stopFinally(slot, reason)]))
    for (const slot of all) await (starting.get(slot) ?? this.#stopFinally(slot, reason))
  }

  async #stopFinally(slot: Slot, reason: Cancelled): Promise<void> {
    if (slot.state === 'finished') return
    try {
      if (slot.state !== 'down') await slot.child.stop(reason)
      this.#finish(slot, { kind: 'shutdown' })
    } catch (error) {
      this.#failed(slot, error)
      this.#finish(slot, { kind: 'abnormal', error })
    }
  }

  /** Handles a failure during shutdown. As at any other time, a temporary child does not fail the nursery. */
  #failed({ restart, child }: Slot, error: unknown): void {
    if (restart === 'temporary') log.warn(`${child.name} failed while its nursery ended: ${describeError(error)}`)
    else this.#options.onFailure(error)
  }

  async #start(slot: Slot): Promise<void> {
    const incarnation = ++slot.incarnation
    if (slot.state === 'down') slot.state = 'starting'
    slot.startedAt = now()
    try {
      await slot.child.start((exit) => {
        if (slot.incarnation === incarnation) this.#ended(slot, exit)
      })
      if (isStarting(slot)) slot.state = 'up'
    } catch (error) {
      if (isStarting(slot)) slot.state = 'down'
      throw error
    }
  }

  #ended(slot: Slot, exit: ChildExit): void {
    if (slot.state === 'finished') return
    slot.state = 'down'
    const { incarnation } = slot
    if (this.#reason !== undefined) {
      // The child exited during shutdown, before its turn.
      if (isFailure(exit)) this.#failed(slot, exit.error)
      this.#finish(slot, exit)
      return
    }
    const handle = async (): Promise<void> => {
      // A group restart may already have restarted this child.
      if (slot.incarnation === incarnation && slot.state === 'down') await this.#restart(slot, exit)
    }
    // Children that are independent of each other do not wait for each other's backoff.
    if (this.#options.settings.strategy === 'one-for-one') slot.queue = slot.queue.then(handle)
    else this.#queue = this.#queue.then(handle)
  }

  /** Restarts a child and its group. Retries until all are running, the limit is reached or the nursery closes. */
  async #restart(ended: Slot, exit: ChildExit): Promise<void> {
    const { settings, actor } = this.#options
    const hostDeadline = exit.planned === undefined ? -Infinity : now() + HOST_WAIT_MS
    let isWaiting = false
    for (let failed: { slot: Slot; exit: ChildExit } | undefined = { slot: ended, exit }; failed !== undefined;) {
      const { slot, exit: how } = failed
      if (this.#reason !== undefined || this.#gaveUp) return
      if (!shouldRestart(slot.restart, how.kind)) {
        if (isFailure(how)) log.warn(`${slot.child.name} is not restarted: ${describeError(how.error)}`)
        return this.#finish(slot, how)
      }
      // A hosting root that has left as planned is usually back soon.
      const awaitsHost = now() < hostDeadline && slot.child.foundNoHost?.(how.error) === true
      const isPlanned = how.planned !== undefined || awaitsHost
      const delayMs = isPlanned ? this.#plannedDelay(slot) : this.#countFailure(slot)
      if (delayMs === undefined) return this.#giveUp(slot, how)
      const why = whyRestarted(slot.child, how)
      if (!awaitsHost || !isWaiting) {
        log[how.planned === undefined ? 'warn' : 'info'](
          `${slot.child.name} is restarted in ${Math.round(delayMs)} ms: ${why}`,
        )
        slot.child.recorder.restart(why, delayMs)
      }
      isWaiting = awaitsHost
      const known =
        settings.strategy === 'one-for-one' ? [slot] : [...this.#slots].filter(({ state }) => state !== 'new')
      const group = affected(settings.strategy, known, slot)
      const reason = new Cancelled(actor, `it is restarted with ${slot.child.name}`)
      // The siblings have done nothing wrong while a hosting root is awaited, and keep serving.
      const stop = awaitsHost ? [] : group.stop
      await this.#stopForRestart(stop, because(reason, causeOfExit(slot.child, how)), delayMs, isPlanned)
      await this.#pause(delayMs, slot.child.givenUp)
      // Many boots at once would starve the next hosting root, until it counts as dead with its healthy actors.
      if (isPlanned) await this.#plannedBoots.acquire(new CancelScope())
      const starting = this.#startInOrder(group.start)
      const release = (): void => this.#plannedBoots.release()
      if (isPlanned) void Promise.race([starting, slot.child.booted ?? starting]).then(release, release)
      failed = await starting
    }
  }

  /** Returns the backoff in milliseconds, or undefined if no more restarts are allowed. */
  #countFailure(slot: Slot): number | undefined {
    const { maxRestarts, withinMs, backoff } = this.#options.settings
    const at = now()
    const counted = countRestart(this.#restarts, at, maxRestarts, withinMs)
    if (counted === undefined) return undefined
    this.#restarts = counted
    slot.attempt = nextAttempt(slot.attempt, at - slot.startedAt, withinMs)
    // With jitter, children that failed together do not come back together.
    return equalJitter(backoffMs(slot.attempt - 1, backoff.firstMs, backoff.maxMs))
  }

  /** A child that has run for long enough also starts its next backoff afresh. */
  #plannedDelay(slot: Slot): number {
    const livedMs = Math.max(0, now() - slot.startedAt)
    if (livedMs > this.#options.settings.withinMs) slot.attempt = 0
    return Math.max(0, PLANNED_RESTART_MS - livedMs)
  }

  /** @param drains whether each child first finishes its calls */
  async #stopForRestart(slots: readonly Slot[], reason: Cancelled, delayMs: number, drains: boolean): Promise<void> {
    for (const slot of slots) {
      if (drains && slot.state === 'up' && this.#reason === undefined)
        await Promise.race([slot.child.drain?.(), this.#closing.promise])
      if (this.#reason !== undefined) return
      if (slot.state === 'up') {
        await slot.child.stop(reason).catch((error: unknown) => {
          log.warn(`${slot.child.name} failed while stopping for a restart: ${describeError(error)}`)
        })
        if (slot.restart !== 'temporary') slot.child.recorder.restart(reason.why, delayMs)
      }
      if (slot.state !== 'finished') slot.state = 'down'
      if (slot.restart === 'temporary') this.#finish(slot, { kind: 'shutdown' })
    }
  }

  /** @returns the first child that failed to start, with its error */
  async #startInOrder(slots: readonly Slot[]): Promise<{ slot: Slot; exit: ChildExit } | undefined> {
    for (const slot of slots) {
      if (this.#reason !== undefined) return undefined
      if (slot.state !== 'down') continue
      if (slot.child.isGivenUp === true) {
        this.#finish(slot, { kind: 'shutdown' })
        continue
      }
      try {
        await this.#start(slot)
      } catch (error) {
        return { slot, exit: { kind: 'abnormal', error } }
      }
    }
    return undefined
  }

  /** Yields to the event loop even when `ms` is 0. */
  async #pause(ms: number, givenUp?: Promise<void>): Promise<void> {
    const { promise: closing } = this.#closing
    await waitAtMost(ms, Promise.race([closing, givenUp ?? closing]), { timer: startTimer })
  }

  #giveUp(slot: Slot, exit: ChildExit): void {
    this.#gaveUp = true
    const { maxRestarts, withinMs } = this.#options.settings
    this.#finish(slot, exit)
    const error = new TooManyRestarts(
      slot.child.name,
      maxRestarts,
      withinMs,
      exit.kind === 'abnormal' ? { cause: exit.error } : {},
    )
    this.#options.onFailure(because(error, causeOfExit(slot.child, exit)))
  }

  #finish(slot: Slot, exit: ChildExit): void {
    if (slot.state === 'finished') return
    slot.state = 'finished'
    this.#slots.delete(slot)
    slot.child.finished(exit)
    slot.done.resolve()
  }
}

function isFailure({ kind, planned }: ChildExit): boolean {
  return kind === 'abnormal' && planned === undefined
}

/** The child's error, or else its peer id. A task has none. */
function causeOfExit({ recorder }: Supervised, exit: ChildExit): string | object | undefined {
  return isFailure(exit) ? asCause(exit.error) : recorder.read().id || undefined
}

function whyRestarted(
  { name, recorder: { cancelReason: asked } }: Supervised,
  { kind, error, planned }: ChildExit,
): string {
  if (planned !== undefined) return planned
  if (kind === 'abnormal') return describeDeath(error, name)
  return kind === 'shutdown' && asked !== undefined ? `it was asked to end by ${asked}` : `it ended (${kind})`
}
