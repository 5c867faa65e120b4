import type { PendingCall } from './pending-call.ts'

/** Calls of one actor to one other that run at a time; more wait for a place. */
export const MAX_CALLS_IN_FLIGHT = 4_096

/** The requests that one lane has sent and that have no outcome yet, by id. */
export class CallsInFlight {
  readonly #requests = new Map<number, PendingCall>()
  /** Those that take a place: what is no call of a function takes none. */
  #places = 0

  get full(): boolean {
    return this.#places >= MAX_CALLS_IN_FLIGHT
  }

  get size(): number {
    return this.#requests.size
  }

  add(call: PendingCall): void {
    this.#requests.set(call.id, call)
    if (call.kind !== undefined) this.#places += 1
  }

  get(id: number): PendingCall | undefined {
    return this.#requests.get(id)
  }

  /** The one that a reply is for; `undefined` when nobody waits for it, because it was not acknowledged in time. */
  take(id: number): PendingCall | undefined {
    const call = this.#requests.get(id)
    if (call === undefined) return undefined
    this.#requests.delete(id)
    if (call.kind !== undefined) this.#places -= 1
    return call
  }

  all(): Iterable<PendingCall> {
    return this.#requests.values()
  }

  clear(): PendingCall[] {
    const calls = [...this.#requests.values()]
    this.#requests.clear()
    this.#places = 0
    return calls
  }
}
