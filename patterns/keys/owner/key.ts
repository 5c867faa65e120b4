import type { FencingToken } from '../../../discovery/arbiter/fencing-token.ts'
import { showKey } from '../../../node/actor/show-key.ts'
import { WaitQueue } from '../../../node/async/wait-queue.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { type Cancelled, DeadlineExceeded, LimitExceeded } from '../../../node/errors/errors.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { type ClockTimer, now, startTimer, stopTimer } from '../../../node/scopes/clock.ts'
import { startMeshTimer } from '../../../node/scopes/mesh-clock.ts'
import { KeyClosing, type KeyTask } from '../kind/key-scopes.ts'
import { type Kind, pathOf } from '../kind/kind.ts'
import type { ClosedKeys } from './closed-keys.ts'
import { KeyNursery, Life, type LivingKey } from './life.ts'

/** Default `idleMs`. @limit Option */
const KEY_IDLE_MS = 120_000
/** When a key moves or its task fails, its running call has this long. It is then cancelled, and throws `KEY_MOVED`. @limit Live state */
export const KEY_CALL_MS = 5_000
/** The time of a key's `open`. It is then cancelled, and its call fails. @limit Live state */
const KEY_OPEN_MS = 30_000
/** The time of a key's `close`. After that, its state is lost. @limit Live state */
const KEY_CLOSE_MS = 5_000
/** Calls that wait for one key. More throw. @limit Live state */
const MAX_CALLS_OF_KEY = 100_000

/** Each is cancelled when a drain can no longer wait for that. One key must not cost the others of its shard their state. */
export interface Patience {
  readonly forTasks: CancelScope
  readonly forClose: CancelScope
}

/** The shard that a key is open in. */
export interface KeyHome {
  readonly kind: Kind
  readonly actor: CancelScope
  readonly token: FencingToken
  readonly lostAt: number | undefined
  readonly closed: ClosedKeys
  /** The reason with which keys close. */
  readonly closing: Cancelled
  readonly patience: Patience
  /** Whether its keys close for good. */
  readonly isEnding: boolean
  onBusy(): void
  /** @param isClosed whether the key is of no further use */
  onFree(key: Key, isClosed: boolean): void
  /** Logs that a key's state is lost, and sets `lostAt`. */
  onLoss(what: string, error: unknown): void
}

/** A key at its owner. One thing at a time has its lock: a call, `open` or `close`. */
export class Key implements LivingKey {
  readonly name: string
  readonly path: string
  /** Set from the start of `open` until the end of `close`. */
  life: Life | undefined
  /** The call or `open` that has the lock. */
  task: KeyTask | undefined
  readonly #home: KeyHome
  #isOpen = false
  #isLocked = false
  #waiting: WaitQueue | undefined
  #usedAt = 0
  #idleTimer: NodeJS.Timeout | ClockTimer | undefined

  constructor(home: KeyHome, name: string) {
    this.#home = home
    this.name = name
    this.path = pathOf(home.kind.name, name)
  }

  get shown(): string {
    return `the key ${showKey(this.name)} of '${this.#home.kind.name}'`
  }

  /** Whether its functions may run. */
  get isReady(): boolean {
    return this.#isOpen && !this.life!.cancelled && !this.life!.isSpent
  }

  /** Takes the lock. Returns a promise only if it must wait, which the scope's cancel ends. */
  lock(scope: CancelScope): Promise<void> | undefined {
    if (this.#isLocked) {
      this.#waiting ??= new WaitQueue(MAX_CALLS_OF_KEY, tooManyCalls)
      return this.#waiting.wait(scope)
    }
    this.#isLocked = true
    this.#home.onBusy()
    return undefined
  }

  unlock(): void {
    if (this.#waiting?.length) return this.#waiting.wake()
    this.#waiting = undefined
    this.#isLocked = false
    this.#home.onFree(this, !this.#isOpen)
  }

  noteUse(): void {
    this.#usedAt = now()
  }

  /** Makes the key ready. It needs the lock. @throws the error of `open`, or Cancelled if the shard ends meanwhile */
  async open(): Promise<void> {
    await this.#close()
    const home = this.#home
    if (home.isEnding) throw home.closing
    const life = new Life(home.actor, this)
    this.life = life
    try {
      life.state = await this.#runOpen(life)
    } catch (error) {
      await life.stop(home.closing, home.patience.forTasks)
      this.life = undefined
      throw error
    }
    home.closed.delete(this.name)
    this.#isOpen = true
    this.noteUse()
    this.#closeWhenIdle(life)
  }

  /** Closes the key without waiting for its calls. Never rejects. */
  async end(): Promise<void> {
    // This also ends the wait of whatever has the lock.
    this.life?.cancel(this.#home.closing)
    await this.#closeIf(() => true)
  }

  onNurseryEnd(life: Life): void {
    const { actor, closing } = this.#home
    // The running call may be waiting for the task that has failed.
    const timer = startMeshTimer(KEY_CALL_MS, () => life.cancel(closing))
    void actor.runInStartContext(async () => await this.#closeIf(() => this.life === life).then(() => stopTimer(timer)))
  }

  async #runOpen(life: Life): Promise<unknown> {
    const { kind, token } = this.#home
    const handed = this.#readHanded()
    const context = { nursery: new KeyNursery(life), token, lostAt: this.#home.lostAt }
    const task = life.opening
    task.holds = this.path
    this.task = task
    try {
      const opening = task.runInStartContext(() => kind.open(this.name, handed, context))
      if (!(opening instanceof Promise)) return opening
      return await within(KEY_OPEN_MS, life.follow(opening), `opening ${this.shown}`).catch((error: unknown) => {
        // An `open` that outlasts its cancel may have started plain timers. Nothing waits for that state or its errors.
        opening.then(async (state) => await this.#runClose(state)).catch(() => {})
        throw error
      })
    } finally {
      task.holds = undefined
      this.task = undefined
    }
  }

  #readHanded(): unknown {
    try {
      return this.#home.closed.read(this.name)
    } catch (error) {
      this.#home.closed.delete(this.name)
      this.#home.onLoss(`a migration of ${this.shown} has failed`, error)
      return undefined
    }
  }

  #closeWhenIdle(life: Life, afterMs = this.#idleMs): void {
    if (afterMs === Infinity) return
    const onDue = (): void => {
      const leftMs = this.#leftMs(life)
      if (leftMs > 0) this.#closeWhenIdle(life, leftMs)
      else void this.#home.actor.runInStartContext(async () => await this.#closeIf(() => this.life === life))
    }
    // A timer keeps its context, which must not be that of the first call.
    this.#idleTimer = this.#home.actor.runInStartContext(() => startTimer(afterMs, onDue))
  }

  get #idleMs(): number {
    return this.#home.kind.idleMs ?? KEY_IDLE_MS
  }

  #leftMs(life: Life): number {
    const isInUse = this.#isLocked || life.streams > 0 || (this.#home.kind.idleMs === undefined && life.hasTasks)
    return isInUse ? this.#idleMs : Math.ceil(this.#usedAt + this.#idleMs - now())
  }

  async #closeIf(isWanted: () => boolean): Promise<void> {
    // The queue's bound is for calls, and those in it are about to leave it.
    while (!(await this.#lockForClose())) await new Promise(setImmediate)
    if (isWanted()) await this.#close()
    this.unlock()
  }

  async #lockForClose(): Promise<boolean> {
    if ((this.#waiting?.length ?? 0) >= MAX_CALLS_OF_KEY) return false
    await this.lock(new CancelScope())
    return true
  }

  /** It needs the lock. Never rejects. */
  async #close(): Promise<void> {
    const { life } = this
    if (life === undefined) return
    const home = this.#home
    stopTimer(this.#idleTimer)
    const wasOpen = home.isEnding && !life.isSpent
    await life.stop(home.closing, home.patience.forTasks)
    try {
      home.closed.keep(this.name, await this.#runClose(life.state), wasOpen)
    } catch (error) {
      home.onLoss(`the close of ${this.shown} has failed`, error)
    }
    this.#isOpen = false
    this.life = undefined
  }

  async #runClose(state: unknown): Promise<unknown> {
    const { kind, actor, closing, patience } = this.#home
    // The actor may be cancelled, and `close` must still be able to work.
    const scope = new KeyClosing(CancelScope.beside(actor))
    try {
      const handed = scope.runInStartContext(() => kind.close(state))
      if (!(handed instanceof Promise)) return handed
      return await within(KEY_CLOSE_MS, handed, `closing ${this.shown}`, patience.forClose)
    } finally {
      scope.cancel(closing)
    }
  }
}

/** @throws DeadlineExceeded, or Cancelled with the scope */
async function within(ms: number, work: Promise<unknown>, doing: string, ...scopes: CancelScope[]): Promise<unknown> {
  const inTime = await waitAtMost(
    ms,
    work.then((value) => ({ value })),
    { timer: startMeshTimer, scopes },
  )
  if (inTime === undefined) throw new DeadlineExceeded(ms, doing)
  return inTime.value
}

function tooManyCalls(): LimitExceeded {
  return new LimitExceeded('MAX_CALLS_OF_KEY', `${MAX_CALLS_OF_KEY} calls wait for one key: spread them over more keys`)
}
