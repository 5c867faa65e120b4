// A few bytes can decode to a large object, and V8 aborts the process when its heap is full. So decoders estimate what
// they allocate, and stop at a limit.
import { LimitExceeded } from '../../node/errors/errors.ts'
import { heapRoom, heapSize } from '../../node/system/heap-size.ts'

/**
 * The share of the heap that the decoded values of all running calls may take. Errors that peers have not read may take
 * another eighth; beyond that, the channel of calls with such a peer is closed.
 * @limit Values
 */
const MAX_HEAP_SHARE = 0.5
/**
 * When that share is used up, a value from a member is still accepted if the heap stays less full than this.
 * @limit Internal
 */
// V8 may abort from 0.8.
const MAX_HEAP_FILL = 0.75
/** The share of the heap for the values of guests and nanomsg clients. @limit Internal */
// It is lower, because a gateway or bridge also encodes them again.
const STRANGERS_HEAP_SHARE = 0.25
/** A value that takes at most this much heap is always accepted. @limit Internal */
export const SMALL_VALUE_BYTES = 1024
/**
 * The heap for a built-in call that must be decoded before its rights can be checked, and for any built-in call of a
 * guest.
 * @limit Internal
 */
// The rights for such a request cannot be checked before it is decoded.
export const MAX_UNCHECKED_BYTES = 4 * 1024 * 1024

/** The share for a value that is not an argument, however many calls run. Any result of one piece needs less. */
const MIN_HEAP_SHARE = 0.125
/** How much larger a value is while it is sent on as a graph. */
const GRAPH_FACTOR = 4
/** Less room than this counts as none, so that a nearly full heap is not measured for every object. */
const MIN_GROWTH_BYTES = 1024 * 1024
const HEAP_BYTES = heapSize()

/** Estimated heap bytes on 64-bit V8. */
export const COST = {
  /** An item of an array, or a field of a compiled record. */
  slot: 8,
  /** A number that is not a small integer. */
  number: 16,
  /** A string or bigint, without its content. */
  text: 24,
  array: 48,
  object: 56,
  /** An entry of a map, a set or an object that may be a dictionary. */
  entry: 56,
  date: 112,
  /** An empty map or set. */
  collection: 192,
  /** A buffer or typed array. All but the smallest keep their bytes outside the heap. */
  buffer: 224,
  /** A new key set with its hidden class, and each of its keys. */
  shape: 160,
  /** An error, a URL or a regular expression, without its texts. */
  instance: 1024,
  /** A character of a regular expression, which is parsed at once. */
  pattern: 32,
} as const

/** Counts the heap bytes of one value while it is built. */
export class HeapMeter {
  readonly #isSentOn: boolean
  readonly #mayGrow: boolean
  #room: number
  #spent = 0
  #limit: number
  #factor = 1

  /**
   * @param room heap bytes; by default, what the running calls leave free
   * @param mayGrow whether the value may exceed that while the heap has room
   */
  constructor(room?: number, isSentOn = false, mayGrow: boolean = room === undefined) {
    this.#limit = room ?? Math.max(valueBudget.free, HEAP_BYTES * MIN_HEAP_SHARE)
    this.#room = this.#limit
    this.#mayGrow = mayGrow
    this.#isSentOn = isSentOn
  }

  get used(): number {
    return this.#spent * this.#factor
  }

  /** Call this before allocating. @throws LimitExceeded */
  spend(bytes: number): void {
    this.#spent += bytes
    if (this.#spent > this.#limit) this.#grow(bytes)
  }

  /** Notes a part that makes the whole value a graph when it is encoded again. @throws LimitExceeded */
  noteGraph(): void {
    if (!this.#isSentOn) return
    this.#factor = GRAPH_FACTOR
    this.#limit = this.#room / GRAPH_FACTOR
    this.spend(0)
  }

  /** Estimates are high, and calls may have dropped their arguments. So the heap is measured before a refusal. */
  #grow(bytes: number): void {
    const room = this.#mayGrow ? heapRoom(HEAP_BYTES * MAX_HEAP_FILL, bytes + MIN_GROWTH_BYTES) : 0
    if (room < bytes + MIN_GROWTH_BYTES) throw tooLarge(this.#room)
    this.#limit = this.#spent - bytes + room
    this.#room = this.#limit
  }
}

/** Heap bytes that several calls share. */
export class HeapBudget {
  /** Whether this process encodes the values again. */
  readonly isSentOn: boolean
  readonly #parent: HeapBudget | undefined
  #free: number

  /** @param parent also pays for what this budget holds */
  constructor(share: number, parent?: HeapBudget, isSentOn = false) {
    this.#free = Math.floor(HEAP_BYTES * share)
    this.#parent = parent
    this.isSentOn = isSentOn
  }

  get free(): number {
    return this.#parent === undefined ? this.#free : Math.min(this.#free, this.#parent.free)
  }

  /** @param most heap bytes, if fewer than are free */
  meter(most = Infinity): HeapMeter {
    const { free, isSentOn } = this
    return new HeapMeter(Math.min(most, Math.max(free, SMALL_VALUE_BYTES)), isSentOn, !isSentOn && most === Infinity)
  }

  /** A negative number gives bytes back. */
  hold(bytes: number): void {
    this.#free -= bytes
    this.#parent?.hold(bytes)
  }
}

/** For the arguments of the calls that this thread serves. */
export const valueBudget: HeapBudget = new HeapBudget(MAX_HEAP_SHARE)
/** The part of it for guests and nanomsg clients. */
export const strangersBudget: HeapBudget = /* @__PURE__ */ new HeapBudget(STRANGERS_HEAP_SHARE, valueBudget, true)

/** What one call holds of a budget. */
export class HeapAccount {
  /** Heap bytes of one value. */
  most = Infinity
  readonly #budget: HeapBudget
  #held = 0
  #isClosed = false

  constructor(budget: HeapBudget) {
    this.#budget = budget
  }

  meter(): HeapMeter {
    return this.#budget.meter(this.most)
  }

  /** A negative number gives bytes back. */
  hold(bytes: number): void {
    if (this.#isClosed) return
    this.#held += bytes
    this.#budget.hold(bytes)
  }

  close(): void {
    this.hold(-this.#held)
    this.#isClosed = true
  }
}

/** Whether a meter has refused a value. */
export function isTooLarge(error: unknown): error is LimitExceeded {
  return error instanceof LimitExceeded && error.limit === 'MAX_HEAP_SHARE'
}

export function tooLarge(room: number): LimitExceeded {
  const free = room < 2 ** 20 ? `${Math.floor(room / 2 ** 10)} KiB` : `${Math.floor(room / 2 ** 20)} MiB`
  return new LimitExceeded(
    'MAX_HEAP_SHARE',
    `a value needs more than the ${free} of heap that are free for it: send less at a time, use a stream or a typed ` +
      'array, or raise --max-old-space-size of the process that refused it',
  )
}
