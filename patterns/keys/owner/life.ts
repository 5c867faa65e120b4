import { endLeftWork } from '../../../node/actor/contain-failure.ts'
import { logLostError } from '../../../node/actor/lost-errors.ts'
import { warnRarely } from '../../../node/actor/warn-rarely.ts'
import { pause, waitAtMost } from '../../../node/async/wait-at-most.ts'
import type { Cancelled } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { isAnyCancellationError } from '../../../node/scopes/cancellation-errors.ts'
import { startMeshTimer } from '../../../node/scopes/mesh-clock.ts'
import { openTasks } from '../../../node/scopes/open-tasks.ts'
import { WorkList } from '../../../node/scopes/open-work.ts'
import { type Nursery, openNursery } from '../../../nursery/nursery.ts'
import { KeyTask } from '../kind/key-scopes.ts'

/** A closing key waits this long for its cancelled calls and streams. @limit Internal */
const CALLS_END_MS = 1_000
/** A closing key waits this long for its cancelled tasks, or for 70% of a drain. It then warns and closes. @limit Live state */
// Callers wait longer for the next owner.
const KEY_TASKS_END_MS = 20_000

/** The key that a life belongs to. */
export interface LivingKey {
  /** Names it in messages. */
  readonly shown: string
  onNurseryEnd(life: Life): void
}

/** The scope of a key from `open` to `close`. */
export class Life extends CancelScope {
  state: unknown
  streams = 0
  /** Set when its nursery has failed or was cancelled. The key then closes before its next call. */
  isSpent = false
  /** The scope of `open`. It is never ended, so that the signal which `open` takes lasts as long as the key. */
  readonly opening = new KeyTask(this)
  readonly #key: LivingKey
  #nursery: Nursery | undefined
  #functions: Set<Promise<unknown>> | undefined
  /** Set if its cancel has found nothing that could react. */
  #wasIdle = false

  constructor(actor: CancelScope, key: LivingKey) {
    super(actor)
    this.#key = key
    this.work = new WorkList(undefined)
    openTasks.set(this, new Map())
  }

  /** Opened at its first use, because a nursery is much larger than a key. */
  get nursery(): Nursery {
    if (this.#nursery === undefined) void this.runInStartContext(async () => await this.#keepNursery())
    return this.#nursery!
  }

  get hasTasks(): boolean {
    return this.#nursery?.report.children.some(({ endedAt }) => endedAt === undefined) === true
  }

  /** Settles like the user's function, or rejects at once when the life is cancelled. {@link stop} then waits for it. */
  follow<T>(running: Promise<T>): Promise<T> {
    this.#functions ??= new Set()
    const functions = this.#functions
    functions.add(running)
    running.then(
      () => functions.delete(running),
      (error: unknown) => {
        functions.delete(running)
        if (this.cancelled && !isAnyCancellationError(error))
          logLostError(`a function of ${this.#key.shown} has failed while the key closed`, error, this)
      },
    )
    return untilCancelled(this, running)
  }

  override cancel(reason: Cancelled): void {
    if (this.cancelled) return
    const isWatched = this.inner.length > 1 || this.opening.hasListeners || this.opening.hasSignal || this.hasSignal
    this.#wasIdle = !isWatched && this.work!.isEmpty && openTasks.get(this)!.size === 0 && !this.#functions?.size
    super.cancel(reason)
  }

  /** Cancels all that the key has begun, and waits for it. Never rejects. @param patience its cancel ends the wait */
  async stop(reason: Cancelled, patience: CancelScope): Promise<void> {
    this.cancel(reason)
    // The wait is most of the cost of a key's move.
    if (!this.#wasIdle) await this.#untilEnded(patience)
    this.end()
  }

  async #untilEnded(patience: CancelScope): Promise<void> {
    const { shown } = this.#key
    const ended = endLeftWork(shown, this).then(() => true)
    const timer = startMeshTimer
    if (this.#functions?.size) await waitAtMost(CALLS_END_MS, Promise.allSettled(this.#functions), { timer })
    // Only the end of the patience rejects.
    const haveTasksEnded = await waitAtMost(KEY_TASKS_END_MS, ended, { timer, scopes: [patience] }).catch(() => false)
    if (!haveTasksEnded || this.#functions?.size)
      warnRarely(
        this.top,
        'keys',
        `${shown} closes, but its code ignores the cancel: pass currentSignal() to what it awaits`,
      )
  }

  async #keepNursery(): Promise<void> {
    const keyNursery = async (nursery: Nursery): Promise<void> => {
      this.#nursery = nursery
      await pause(Infinity, { scopes: [currentScope()] })
    }
    try {
      await openNursery(keyNursery)
    } catch (error) {
      if (!isAnyCancellationError(error))
        logLostError(`${this.#key.shown} closes, because a task has failed`, error, this)
    }
    this.isSpent = true
    if (!this.cancelled) this.#key.onNurseryEnd(this)
  }
}

/** The nursery that `open` gets. */
export class KeyNursery implements Nursery {
  readonly #life: Life

  constructor(life: Life) {
    this.#life = life
  }

  get start(): Nursery['start'] {
    return (...args) => this.#life.nursery.start(...args)
  }

  get startActor(): Nursery['startActor'] {
    return async (...args) => await this.#life.nursery.startActor(...args)
  }

  get runInActor(): Nursery['runInActor'] {
    return async (...args) => await this.#life.nursery.runInActor(...args)
  }

  get cancelled(): boolean {
    return this.#life.cancelled || this.#life.isSpent
  }

  get signal(): AbortSignal {
    return this.#life.signal
  }

  get report(): Nursery['report'] {
    return this.#life.nursery.report
  }

  cancel(): void {
    this.#life.isSpent = true
    this.#life.nursery.cancel()
  }
}
