import { isDeepStrictEqual } from 'node:util'
import type { ActorEvents } from '../../node/actor/actor-events.ts'
import { type ActorRef, GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import type { LogBuffer } from '../../node/actor/log-buffer.ts'
import {
  selectsAnything,
  isWanted,
  latestOf,
  type Observed,
  readObserved,
  refOf,
  type RecallBounds,
  timeOf,
  unionOf,
  type ObserveFilter,
} from './observed.ts'
import { ObservedQueue } from './observed-queue.ts'

/** Observers that follow one actor. @limit Observing */
// It is twice `MAX_BUILTIN_CALLS`, so one peer cannot take them all.
export const MAX_OBSERVERS = 128
/** A running child actor that can be observed. */
export interface Observable extends ActorRef {
  /** Sets which items the child forwards. With `fromStart`, those that it has kept come first. */
  observe(filter: ObserveFilter, fromStart?: boolean): void
  /** Returns the recent history of the child and its descendants. @throws Error on timeout */
  recall(bounds: RecallBounds): Promise<readonly Observed[]>
}

/** An observer, or the parent. */
interface Sink {
  readonly filter: ObserveFilter
  /** Whether to include descendants. */
  readonly below: boolean
  push(item: Observed): void
}

const NOTHING = unionOf([])

/**
 * Distributes the events and log lines of an actor and its descendants to observers. Children forward only the
 * requested items over the IPC channel, so nothing is sent while there is no observer.
 */
export class Observation {
  readonly #events: ActorEvents
  readonly #logs: LogBuffer
  readonly #sinks = new Set<Sink>()
  readonly #children = new Set<Observable>()
  #parent: Sink | undefined
  #unlisten: (() => void) | undefined
  #unread: (() => void) | undefined
  /** The filter last sent to the children. */
  #childFilter: ObserveFilter = NOTHING

  constructor(events: ActorEvents, logs: LogBuffer) {
    this.#events = events
    this.#logs = logs
  }

  /** Number of observers, not counting the parent. */
  get observers(): number {
    return this.#sinks.size - (this.#parent === undefined ? 0 : 1)
  }

  /** Adds a running child. Returns a function that removes it. */
  add(child: Observable): () => void {
    this.#children.add(child)
    // The child may log while it boots, or in a call that overtakes this filter.
    if (selectsAnything(this.#childFilter)) child.observe(this.#childFilter, true)
    return () => this.#children.delete(child)
  }

  /** Distributes items that a child forwarded. */
  receiveFromChild(received: readonly unknown[]): void {
    const items = readChildItems(received)
    for (const sink of this.#sinks)
      if (sink.below) for (const item of items) if (isWanted(item, sink.filter)) sink.push(item)
  }

  /** Sets the parent's filter. An empty filter unsubscribes the parent. */
  forwardToParent(filter: ObserveFilter, push: (item: Observed) => void): void {
    if (this.#parent !== undefined) this.#sinks.delete(this.#parent)
    this.#parent = selectsAnything(filter) ? { filter, below: true, push } : undefined
    if (this.#parent !== undefined) this.#sinks.add(this.#parent)
    this.#update()
  }

  /**
   * Subscribes to future items until the returned queue is closed. A slow reader receives a count of missed items.
   *
   * @throws LimitExceeded above {@link MAX_OBSERVERS}
   */
  observe(filter: ObserveFilter, below: boolean): ObservedQueue {
    if (this.observers >= MAX_OBSERVERS)
      throw new LimitExceeded('MAX_OBSERVERS', `this actor already has ${MAX_OBSERVERS} observers: close one first`)
    const queue = new ObservedQueue(() => {
      this.#sinks.delete(sink)
      this.#update()
    })
    const sink: Sink = { filter, below, push: (item) => queue.push(item) }
    this.#sinks.add(sink)
    this.#update()
    return queue
  }

  /** Returns the recent history of this actor alone, oldest first. */
  kept(filter: ObserveFilter): Observed[] {
    const events = filter.events ? this.#events.recent().map((event) => ({ event })) : []
    const lines = this.#logs.recent().map((line) => ({ line }))
    return [...events, ...lines].filter((item) => isWanted(item, filter)).sort((a, b) => timeOf(a) - timeOf(b))
  }

  /** Returns the recent history of this actor and its descendants, oldest first. A child that times out is a `silent` item. */
  async recall(bounds: RecallBounds, alsoBelow = true): Promise<Observed[]> {
    const own = this.kept(bounds)
    const children = alsoBelow ? [...this.#children] : []
    const share = { ...bounds, timeoutMs: bounds.timeoutMs * 0.75 }
    const others = await Promise.all(children.map(async (child) => await recallChild(child, share)))
    return latestOf([...own, ...readChildItems(others.flat())], bounds.items)
  }

  #update(): void {
    const sinks = [...this.#sinks]
    const own = unionOf(sinks.map(({ filter }) => filter))
    if (own.events) this.#unlisten ??= this.#events.listen((event) => this.#dispatch({ event }))
    else {
      this.#unlisten?.()
      this.#unlisten = undefined
    }
    if (own.level !== 'silent') this.#unread ??= this.#logs.read((line) => this.#dispatch({ line }))
    else {
      this.#unread?.()
      this.#unread = undefined
    }
    const childFilter = unionOf(sinks.filter(({ below }) => below).map(({ filter }) => filter))
    if (isDeepStrictEqual(childFilter, this.#childFilter)) return
    this.#childFilter = childFilter
    for (const child of this.#children) child.observe(childFilter)
  }

  #dispatch(item: Observed): void {
    for (const sink of this.#sinks) if (isWanted(item, sink.filter)) sink.push(item)
  }
}

async function recallChild(child: Observable, bounds: RecallBounds): Promise<readonly Observed[]> {
  try {
    return await child.recall(bounds)
  } catch (error) {
    // No history outlives its actor, so nothing is missing.
    if (error instanceof GreenroomError && error.code === 'ACTOR_DIED') return []
    return [{ silent: { actor: refOf(child), why: error instanceof Error ? error.message : String(error) } }]
  }
}

/** Validates a child's items. Drops discovery events, because the parent sees those itself. */
function readChildItems(received: readonly unknown[]): Observed[] {
  return received.flatMap((item) => readObserved(item) ?? []).filter((item) => !('discovery' in item))
}
