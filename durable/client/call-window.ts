import { Fifo } from '../../node/async/fifo.ts'
import { LimitExceeded } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { MAX_CALLS_IN_FLIGHT } from '../../rpc/caller/calls-in-flight.ts'

/** Calls of entities that wait in one caller for one replica. More throw. @limit Entities */
const MAX_HELD_CALLS = 1_500_000
/** A key may have this many calls in flight for each free place in the first half of the lane: at most 228. */
const KEY_SHARE = 1 / 8
/** A function may be in flight to this many keys for each free place in the lane: at most 3,072. */
const FUNCTION_SHARE = 3
/** Further functions share one counter, because a page can invent names. */
const MAX_FUNCTIONS = 1_024

/** The calls to one key. */
interface KeyCalls {
  readonly path: string
  /** The function of the oldest call, against which the key counts. */
  first: FunctionKeys
  /** The function of each call in flight, oldest first. */
  readonly sent: FunctionKeys[]
  inFlight: number
  /** Whether the key has had a nested call. The key then never waits for other keys. */
  hasNested: boolean
  held?: Fifo<{ readonly fn: FunctionKeys; readonly send: () => void }>
}

/** The keys that one function is called on. */
interface FunctionKeys {
  inFlight: number
  /** Keys that have no call in flight yet. */
  readonly held: Fifo<KeyCalls>
}

/**
 * Shares the lane to one replica among keys and functions. Each may use only a part of the free places, so a stuck key leaves
 * room for the others (Choudhury and Hahne, 1998). The calls of a key keep their order.
 */
export class CallWindow {
  readonly #keys = new Map<string, KeyCalls>()
  readonly #functions = new Map<string, FunctionKeys>()
  #inFlight = 0
  #held = 0

  get isIdle(): boolean {
    return this.#keys.size === 0
  }

  /**
   * Takes a place, which {@link release} returns. Returns a promise only if the call must wait.
   *
   * @param isNested such a call waits only for its own key, because calls that have a place may be waiting for it
   * @throws Cancelled, or LimitExceeded
   */
  acquire(path: string, functionId: string, isNested: boolean, scope: CancelScope): Promise<void> | undefined {
    const name = this.#functions.size < MAX_FUNCTIONS || this.#functions.has(functionId) ? functionId : '*'
    const fn = this.#functions.getOrInsertComputed(name, () => ({ inFlight: 0, held: new Fifo() }))
    const key = this.#keys.get(path) ?? this.#addKey(path, fn)
    key.hasNested ||= isNested
    if (isNested && key.inFlight === 0 && hasHeld(key)) this.#sendHeld(key)
    const hasRoom = key.inFlight === 0 ? isNested || this.#functionHasRoom(key.first) : this.#keyHasRoom(key)
    if (!hasRoom || hasHeld(key)) return this.#hold(key, fn, scope)
    this.#enter(key, fn)
    return undefined
  }

  release(path: string): void {
    const key = this.#keys.get(path)!
    this.#inFlight -= 1
    key.inFlight -= 1
    key.sent.shift()
    key.first.inFlight -= 1
    key.first = key.sent[0] ?? oldestHeld(key) ?? key.first
    if (key.inFlight > 0) key.first.inFlight += 1
    // A key that always has a next call must not keep its place from the keys that wait.
    if (key.inFlight > 0 || key.hasNested) this.#sendHeld(key)
    else if (hasHeld(key)) key.first.held.push(key)
    this.#forgetIfUnused(key)
    if (this.#held === 0) return
    for (const keys of this.#functions.values())
      while (keys.held.size > 0 && this.#functionHasRoom(keys)) this.#sendHeld(keys.held.shift()!)
  }

  #addKey(path: string, first: FunctionKeys): KeyCalls {
    const key = { path, first, sent: [], inFlight: 0, hasNested: false }
    this.#keys.set(path, key)
    return key
  }

  #keyHasRoom({ inFlight }: KeyCalls): boolean {
    return inFlight === 0 || inFlight < KEY_SHARE * (MAX_CALLS_IN_FLIGHT / 2 - this.#inFlight)
  }

  #functionHasRoom({ inFlight }: FunctionKeys): boolean {
    return inFlight < FUNCTION_SHARE * (MAX_CALLS_IN_FLIGHT - this.#inFlight)
  }

  #enter(key: KeyCalls, fn: FunctionKeys): void {
    if (key.inFlight === 0) {
      key.first.inFlight += 1
      key.first.held.remove(key)
    }
    key.sent.push(fn)
    key.inFlight += 1
    this.#inFlight += 1
  }

  #sendHeld(key: KeyCalls): void {
    while (hasHeld(key) && this.#keyHasRoom(key)) {
      const { fn, send } = key.held!.shift()!
      this.#held -= 1
      this.#enter(key, fn)
      send()
    }
  }

  #hold(key: KeyCalls, fn: FunctionKeys, scope: CancelScope): Promise<void> {
    if (this.#held >= MAX_HELD_CALLS) {
      this.#forgetIfUnused(key)
      throw new LimitExceeded(
        'MAX_HELD_CALLS',
        `${this.#held} calls of entities wait for one replica: await some before you make more`,
      )
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const send = (): void => {
      unlink()
      resolve()
    }
    const call = { fn, send }
    key.held ??= new Fifo()
    key.held.push(call)
    this.#held += 1
    if (key.inFlight === 0) key.first.held.push(key)
    const unlink = scope.onCancel((reason) => {
      key.held!.remove(call)
      this.#held -= 1
      this.#forgetIfUnused(key)
      reject(reason)
    })
    return promise
  }

  #forgetIfUnused(key: KeyCalls): void {
    if (key.inFlight > 0 || hasHeld(key)) return
    this.#keys.delete(key.path)
    key.first.held.remove(key)
  }
}

function oldestHeld({ held }: KeyCalls): FunctionKeys | undefined {
  const [call] = held?.members() ?? []
  return call?.fn
}

function hasHeld({ held }: KeyCalls): boolean {
  return held !== undefined && held.size > 0
}
