import type { Observed, ObserveFilter } from './observed.ts'
import { ObservedQueue } from './observed-queue.ts'
import type { Observation } from './observation.ts'

/** How long log lines are batched before they are forwarded. Events are sent at once. @limit Internal */
export const PASS_UP_MS = 50

/** After this time an unacknowledged batch counts as lost, and the next one is sent. @limit Internal */
export const UNTAKEN_MS = 5_000

/**
 * Forwards the events and log lines that an ancestor asked for to the parent. Only one batch is in flight at a time, so
 * the backlog of a paused parent stays in this bounded queue.
 */
export class Forwarder {
  readonly #observation: Observation
  readonly #send: (items: Observed[]) => void
  readonly #queue = new ObservedQueue()
  /** Set while a batch is unacknowledged. */
  #ackTimer: NodeJS.Timeout | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(observation: Observation, send: (items: Observed[]) => void) {
    this.#observation = observation
    this.#send = send
  }

  /** Applies the parent's new filter. With `fromStart`, it also applies to the items that the actor has kept. */
  setFilter(wish: ObserveFilter, fromStart = false): void {
    if (fromStart) for (const item of this.#observation.kept(wish)) this.#forward(item)
    this.#observation.forwardToParent(wish, (item) => this.#forward(item))
  }

  /** Called when the parent acknowledges the last batch. */
  acknowledge(): void {
    clearTimeout(this.#ackTimer)
    this.#ackTimer = undefined
    if (!this.#queue.isEmpty) this.#timer ??= setTimeout(() => this.#sendBatch(), PASS_UP_MS).unref()
  }

  /** Sends the whole queue now. Used before the actor exits or answers a history request. */
  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    while (!this.#queue.isEmpty) this.#send(this.#queue.take())
  }

  #forward(item: Observed): void {
    this.#queue.push(item)
    // Do not delay events: the actor may be killed, and its last events matter most.
    if ('event' in item) this.#sendBatch()
    else this.#timer ??= setTimeout(() => this.#sendBatch(), PASS_UP_MS).unref()
  }

  #sendBatch(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#ackTimer !== undefined || this.#queue.isEmpty) return
    this.#ackTimer = setTimeout(() => this.acknowledge(), UNTAKEN_MS).unref()
    this.#send(this.#queue.take())
  }
}
