import type { FencingToken } from '../../../discovery/arbiter/fencing-token.ts'
import { areaLog } from '../../../node/actor/log.ts'
import { warnWhole } from '../../../node/actor/warn-rarely.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { Cancelled, describeError } from '../../../node/errors/errors.ts'
import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import { startMeshTimer } from '../../../node/scopes/mesh-clock.ts'
import type { KeyTask } from '../kind/key-scopes.ts'
import type { Kind } from '../kind/kind.ts'
import type { Parcel } from '../kind/messages.ts'
import { ClosedKeys } from './closed-keys.ts'
import { Key, KEY_CALL_MS, type KeyHome, type Patience } from './key.ts'

export interface ShardOptions {
  readonly kind: Kind
  readonly actor: CancelScope
  readonly actorName: string
  readonly patience: Patience
  readonly token: FencingToken
  /** What it begins with. */
  readonly parcel: Omit<Parcel, 'token'>
  /** Whether the claim is held at this moment. */
  readonly isHeld: () => boolean
}

/** The keys of one shard, for as long as one claim lasts. */
export class Shard implements KeyHome {
  readonly kind: Kind
  readonly actor: CancelScope
  readonly token: FencingToken
  readonly closed: ClosedKeys
  readonly keys = new Map<string, Key>()
  readonly closing: Cancelled
  readonly patience: Patience
  readonly isHeld: () => boolean
  lostAt: number | undefined
  #takes: (isNested: boolean) => boolean = () => true
  #isCutOff = false
  #busyKeys = 0
  #onQuiet: (() => void) | undefined

  constructor({ kind, actor, actorName, patience, token, parcel, isHeld }: ShardOptions) {
    this.kind = kind
    this.actor = actor
    this.patience = patience
    this.token = token
    this.isHeld = isHeld
    this.closed = new ClosedKeys(kind, parcel.keys)
    this.lostAt = parcel.lostAt ?? undefined
    this.closing = new Cancelled(actorName, 'its key closes')
    for (const { key, wasOpen } of parcel.keys) if (wasOpen) void this.#reopen(this.keyOf(key))
  }

  get isEnding(): boolean {
    return this.#isCutOff
  }

  /** Whether a call may start now. */
  takes(isNested: boolean): boolean {
    return this.#takes(isNested) && this.isHeld()
  }

  /** The caller must take the key's lock at once. */
  keyOf(name: string): Key {
    return this.keys.getOrInsertComputed(name, () => new Key(this, name))
  }

  /** Lets the running calls finish, and closes all keys. Never rejects. */
  async close(): Promise<Parcel> {
    // A key elsewhere may be unable to close until its call to this shard is answered, and this shard may wait for that key.
    await this.#finishCalls((isNested) => isNested)
    // Nested calls may never stop. From now on, they start only while such a wait is possible.
    const running = Array.from(this.keys.values(), ({ task }) => task).filter((task) => task !== undefined)
    await this.#finishCalls((isNested) => isNested && running.some(waitsForKey))
    this.cutOff()
    await Promise.all(this.keys.values().map(async (key) => await key.end()))
    return { token: this.token.order, lostAt: this.lostAt ?? null, keys: this.closed.list() }
  }

  /** Cancels the keys at once. {@link close} must follow, or be under way. */
  cutOff(): void {
    this.#takes = () => false
    this.#isCutOff = true
    this.#onQuiet?.()
    for (const { life } of this.keys.values()) life?.cancel(this.closing)
  }

  onBusy(): void {
    this.#busyKeys += 1
  }

  onFree(key: Key, isClosed: boolean): void {
    if (isClosed && this.keys.get(key.name) === key) this.keys.delete(key.name)
    this.#busyKeys -= 1
    if (this.#busyKeys === 0) this.#onQuiet?.()
  }

  onLoss(what: string, error: unknown): void {
    this.lostAt = wallTime()
    this.actor.run(() => areaLog('keys').error(`${what}, so its state is lost: ${describeError(error)}`))
  }

  async #finishCalls(takes: (isNested: boolean) => boolean): Promise<void> {
    if (this.#isCutOff) return
    this.#takes = takes
    if (this.#busyKeys === 0) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#onQuiet = resolve
    await waitAtMost(KEY_CALL_MS / 2, promise, { timer: startMeshTimer })
  }

  async #reopen(key: Key): Promise<void> {
    await key.lock(this.actor)
    try {
      await key.open()
    } catch (error) {
      if (!this.#isCutOff) warnWhole(this.kind, 'keys', `${key.shown} did not open after its move`, error)
    } finally {
      key.unlock()
    }
  }
}

function waitsForKey({ holds, waits = [] }: KeyTask): boolean {
  return holds !== undefined && waits.length > 0
}
