import {
  MAX_STATE_BYTES,
  pack,
  pathOf,
  SEND_PREFIX,
  storedText,
  TIMER_PREFIX,
  toBytes,
  unpack,
} from '../store/format.ts'
import type { StoredTimer, StoreWrite } from '../store/store.ts'
import { InvalidArgument, LimitExceeded } from '../../../node/errors/errors.ts'
import * as option from '../../../node/input/option-types.ts'
import { showGiven } from '../../../node/input/read-options.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import type { Entity, Self } from '../entity-types.ts'
import { type Kind, KIND } from '../kind.ts'
import { MAX_ENTITY_ID_BYTES, type Refusal } from '../protocol.ts'
import { newId, type Turn } from '../turn.ts'
import type { Row } from './cache.ts'

/** Timers and sends that one call sets. @limit Entities */
const MAX_CALL_TIMERS = 10_000
/** The encoded arguments of all of them. @limit Entities */
const MAX_CALL_TIMER_BYTES = 16 * 1024 * 1024
const CENTURY_MS = 36_525 * 24 * 60 * 60 * 1_000

const delayType = option.number('milliseconds, up to 100 years', (ms) => ms <= CENTURY_MS)

/** What one call has changed. */
export interface Changes {
  /** Packed; undefined if the entity has no row afterwards. */
  readonly state: string | undefined
  readonly version: number
  /** Applies before `timers`. */
  readonly clearsTimers: boolean
  /** By stored name; undefined deletes it. */
  readonly timers: Iterable<readonly [string, StoredTimer | undefined]>
  readonly sends: readonly StoredTimer[]
  /** The timer or send that made the call. */
  readonly fired?: StoreWrite['fired']
}

/** The `self` of one run of a function. It changes nothing but itself. */
export class Transaction implements Self<unknown> {
  readonly key: string
  readonly callId: string
  state: unknown
  readonly #kind: Kind
  readonly #turn: Turn
  readonly #checkTarget: (kind: string) => void
  /** The state that needs no write, and whether there is a row for it. */
  #before: string
  #hasRow: boolean
  #isDeleted = false
  #timers: Map<string, StoredTimer | undefined> | undefined
  #sends: StoredTimer[] | undefined
  #count = 0
  #bytes = 0

  /** @param checkTarget throws if sends cannot reach a kind */
  constructor(kind: Kind, key: string, row: Row, turn: Turn, checkTarget: (kind: string) => void) {
    this.key = key
    this.callId = turn.of.callId
    this.#kind = kind
    this.#turn = turn
    this.#checkTarget = checkTarget
    this.#hasRow = row.state !== undefined
    // A call that only reads does not store a migration, so that older code can still open the row.
    this.#before =
      row.state !== undefined && row.version === kind.migrations.length ? row.state : pack(stateOf(kind, row), 'state')
    this.state = unpack(this.#before)
  }

  send(to: Entity<never>, fn: unknown, ...args: unknown[]): void {
    const kind = (to as { [KIND]?: Kind } | undefined)?.[KIND]
    if (kind === undefined) throw new InvalidArgument(`send takes the result of get(key) first, got ${showGiven(to)}`)
    this.#checkTarget(kind.name)
    const timer = this.#schedule(pathOf(kind.name, to.key), undefined, 0, [kind.nameOf(fn), args])
    this.#sends ??= []
    this.#sends.push(timer)
  }

  setTimer(name: string, ms: number, fn: unknown, ...args: unknown[]): void {
    const delay = Math.max(0, delayType(ms, "a timer's delay"))
    const timer = this.#schedule(this.#turn.of.path, timerName(name), delay, [this.#kind.nameOf(fn), args])
    this.#timers ??= new Map()
    this.#timers.set(timer.name, timer)
  }

  clearTimer(name: string): void {
    this.#checkOpen()
    this.#timers ??= new Map()
    this.#timers.set(timerName(name), undefined)
  }

  delete(): void {
    this.#checkOpen()
    this.#before = pack(this.#kind.initial(), 'state')
    this.state = unpack(this.#before)
    this.#hasRow = false
    this.#isDeleted = true
    this.#timers = undefined
  }

  /**
   * What a function that has returned has changed, if anything.
   *
   * @param fired the timer that has called it
   * @throws LimitExceeded, or InvalidArgument if the state cannot be stored
   */
  static changesOf(self: Transaction, fired: StoreWrite['fired']): Changes | undefined {
    const state = pack(self.state, 'state')
    const isSame = state === self.#before
    if (isSame && !self.#isDeleted && self.#timers === undefined && self.#sends === undefined && fired === undefined)
      return undefined
    checkSize(state, `the state of ${self.#turn.of.path}`, 'split it over several keys')
    const timers = self.#timers ?? new Map<string, StoredTimer | undefined>()
    if (fired !== undefined && !timers.has(fired.name)) timers.set(fired.name, undefined)
    // The row's revision fences its timers too, so a timer needs a row.
    const needsRow = self.#hasRow || !isSame || timers.values().some((timer) => timer !== undefined)
    const version = self.#kind.migrations.length
    return {
      state: needsRow ? state : undefined,
      version,
      clearsTimers: self.#isDeleted,
      timers,
      sends: self.#sends ?? [],
      fired,
    }
  }

  #schedule(path: string, name: string | undefined, ms: number, call: [string, unknown[]]): StoredTimer {
    this.#checkOpen()
    const body = checkSize(pack(call, 'args'), `the arguments for ${call[0]}`, 'pass a key to them instead')
    this.#count += 1
    if (this.#count > MAX_CALL_TIMERS)
      throw new LimitExceeded('MAX_CALL_TIMERS', `a call sets over ${MAX_CALL_TIMERS} timers and sends: split it`)
    this.#bytes += body.length
    if (this.#bytes > MAX_CALL_TIMER_BYTES)
      throw new LimitExceeded('MAX_CALL_TIMER_BYTES', `a call's timers and sends have ${this.#bytes} bytes: split it`)
    const id = newId()
    const due = Math.floor(wallTime()) + Math.ceil(ms)
    return { path, name: name ?? SEND_PREFIX + id, id, due, attempts: 0, error: '', body: toBytes(body) }
  }

  #checkOpen(): void {
    if (this.#turn.hasEnded)
      throw new InvalidArgument(
        `${this.#turn.of.name} has returned, so its 'self' is closed: await the work that uses it`,
      )
  }
}

function timerName(name: string): string {
  return TIMER_PREFIX + storedText(name, "a timer's name", MAX_ENTITY_ID_BYTES)
}

/** @throws LimitExceeded */
export function checkSize(packed: string, what: string, cure: string): string {
  if (packed.length <= MAX_STATE_BYTES) return packed
  throw new LimitExceeded('MAX_STATE_BYTES', `${what}: ${packed.length} bytes are over ${MAX_STATE_BYTES}; ${cure}`)
}

/** The state of a row in the version of this code. */
export function stateOf({ name, initial, migrations }: Kind, { version, state }: Omit<Row, 'rev'>): unknown {
  if (state === undefined) return initial()
  let value = unpack(state)
  for (let at = version; at < migrations.length; at++) {
    value = migrations[at]!(value)
    if (value === undefined) throw new InvalidArgument(`migrations[${at}] of '${name}' must return the new state`)
  }
  return value
}

export function refuseNewer(kind: Kind, path: string, version: number): Refusal | undefined {
  if (version <= kind.migrations.length) return undefined
  const versions = `has version ${version}, but this code has migrations up to ${kind.migrations.length}`
  return { code: 'STATE_TOO_NEW', message: `the state of ${JSON.stringify(path)} ${versions}: run the newer code` }
}
