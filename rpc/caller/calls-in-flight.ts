import type { PendingCall } from './pending-call.ts'
import { TransientMap } from '../../node/async/transient-map.ts'

/** Unanswered calls to one peer. More calls queue in order, unless most of these stay open. @limit Internal */
export const MAX_CALLS_IN_FLIGHT = 4_096
/**
 * Calls that stay open in one peer, such as long polls. More wait, and throw if none of those ends for 30 seconds. Up to
 * 1,000 calls of other functions pass them.
 * @limit Calls
 */
export const MAX_OPEN_CALLS = 7_168
/** Further calls, for functions that have fewer than this many open. @limit Internal, with FEW_OPEN_CALLS */
// The sum stays below the callee's MAX_TASKS_PER_PEER.
const RESERVED_CALLS = 1_000
const FEW_OPEN_CALLS = 64

/** The requests that one lane has sent and that have no outcome yet, by id. */
export class CallsInFlight {
  readonly #requests = new TransientMap<number, PendingCall>()
  #calls = 0
  /** The number of open calls by function, while they fill most of the window. */
  #open: Map<string, number> | undefined

  get full(): boolean {
    return this.#calls >= (this.#open === undefined ? MAX_CALLS_IN_FLIGHT : MAX_OPEN_CALLS)
  }

  /** Whether a call may pass the queue of a full lane, because the open calls may be waiting for it. */
  letsPass({ functionId }: PendingCall): boolean {
    if (this.#open === undefined || !this.full || this.#calls >= MAX_OPEN_CALLS + RESERVED_CALLS) return false
    return (this.#open.get(functionId) ?? 0) < FEW_OPEN_CALLS
  }

  /** Widens the window if most of these earlier calls are still open, and narrows it otherwise. */
  noteStillOpen(earlier: readonly PendingCall[]): void {
    const open = earlier.filter((call) => isCounted(call) && this.#requests.has(call.id))
    const counts = new Map<string, number>()
    for (const { functionId } of open) counts.set(functionId, (counts.get(functionId) ?? 0) + 1)
    this.#open = open.length > MAX_CALLS_IN_FLIGHT / 2 ? counts : undefined
  }

  get size(): number {
    return this.#requests.size
  }

  add(call: PendingCall): void {
    this.#requests.set(call.id, call)
    if (isCounted(call)) this.#calls += 1
  }

  get(id: number): PendingCall | undefined {
    return this.#requests.get(id)
  }

  /** Removes and returns the request with this id, if it is still in flight. */
  take(id: number): PendingCall | undefined {
    const call = this.#requests.get(id)
    if (call === undefined) return undefined
    this.#requests.delete(id)
    if (isCounted(call)) this.#calls -= 1
    return call
  }

  all(): Iterable<PendingCall> {
    return this.#requests.values()
  }

  clear(): PendingCall[] {
    const calls = [...this.#requests.values()]
    this.#requests.clear()
    this.#calls = 0
    return calls
  }
}

/** Control requests have no limit, and the calls with a channel on the lane have their own. */
function isCounted({ kind, sharesLane }: PendingCall): boolean {
  return kind !== undefined && !sharesLane
}
