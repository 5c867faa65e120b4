import { Ring } from '../../../node/async/ring.ts'
import type { ActorRecord } from '../../records/record.ts'

/** Arrivals that a root keeps. The oldest is dropped first. @limit Internal */
export const MAX_ARRIVALS = 32
/** Milliseconds for which a snapshot lists an arrival. @limit Internal */
export const ARRIVAL_MS = 5_000

/** A message that has told this root something new. */
export interface Arrival {
  /** Counts from 1. */
  readonly serial: number
  /** On the core's clock. */
  readonly at: number
  /** The peer id of the root that passed it on. */
  readonly from: string
  /** The first change in the message. */
  readonly change: 'up' | 'updated' | 'down' | 'suspected'
  readonly record: ActorRecord
}

/** A root's latest arrivals. They only show how changes spread, and discovery never acts on them. */
export class Arrivals {
  readonly #kept = new Ring<Arrival>({ maxItems: MAX_ARRIVALS })
  #serial = 0

  add(arrival: Omit<Arrival, 'serial'>): void {
    this.#serial += 1
    this.#kept.push({ ...arrival, serial: this.#serial })
  }

  /** Oldest first. */
  recent(now: number): Arrival[] {
    return this.#kept.toArray().filter(({ at }) => now - at < ARRIVAL_MS)
  }
}
