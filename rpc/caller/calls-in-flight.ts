import type { PendingCall } from './pending-call.ts'
import { TransientMap } from '../../node/async/transient-map.ts'

/** Unanswered calls to one peer. More calls queue in order. @limit Internal */
export const MAX_CALLS_IN_FLIGHT = 4_096

/** The requests that one lane has sent and that have no outcome yet, by id. */
export class CallsInFlight {
  readonly #requests = new TransientMap<number, PendingCall>()
  /** Control requests do not count against the limit. */
  #calls = 0

  get full(): boolean {
    return this.#calls >= MAX_CALLS_IN_FLIGHT
  }

  get size(): number {
    return this.#requests.size
  }

  add(call: PendingCall): void {
    this.#requests.set(call.id, call)
    if (call.kind !== undefined) this.#calls += 1
  }

  get(id: number): PendingCall | undefined {
    return this.#requests.get(id)
  }

  /** Removes and returns the request with this id, if it is still in flight. */
  take(id: number): PendingCall | undefined {
    const call = this.#requests.get(id)
    if (call === undefined) return undefined
    this.#requests.delete(id)
    if (call.kind !== undefined) this.#calls -= 1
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
