import { type Batch, countOf } from './batch.ts'
import { IdleKeys } from './idle-keys.ts'
import type { Delivery, Gossiped, Interest, Receipt } from './messages.ts'

/** Passes on a batch, or the number of messages that were lost at this place: Infinity if it is unknown. */
export type Deliver = (topic: string, item: Batch | number) => void

/** How far one sender's messages have been received. */
interface Cursor {
  readonly epoch: number
  next: number
  /** The position after the last message that is known to exist. */
  end: number
}

/** Tells the senders of an interest. Returns those that have not confirmed it. */
type Announce = (topic: string, id: number) => Promise<readonly string[]>

interface WantedTopic {
  readonly id: number
  readonly cursors: Map<string, Cursor>
  readonly announced: ReturnType<Announce>
  subscribers: number
  /** When the announcement was complete. */
  since?: number
  /** The senders that had not confirmed it by then. */
  unconfirmed?: readonly string[]
}

/** The topics that an actor wants. It drops duplicates and turns gaps into counts. */
export class Inbound {
  readonly #deliver: Deliver
  readonly #announce: Announce
  readonly #withdraw: (topic: string, id: number) => void
  readonly #wanted = new Map<string, WantedTopic>()
  /** The topics for which each sender has a cursor. */
  readonly #topicsBySender = new Map<string, Set<string>>()
  /** Their cursors are kept, to count the loss when a partition heals. */
  readonly #goneSenders = new IdleKeys((sender) => {
    for (const topic of this.topicsFrom(sender)) this.#wanted.get(topic)!.cursors.delete(sender)
    this.#topicsBySender.delete(sender)
  })
  /** Starts at the time, so that a root which keeps its identity does not reuse an id after a restart. */
  #nextId = Date.now() * 1_000

  constructor(deliver: Deliver, announce: Announce, withdraw: (topic: string, id: number) => void) {
    this.#deliver = deliver
    this.#announce = announce
    this.#withdraw = withdraw
  }

  /** Counts a subscriber. The first one starts the announcement. */
  acquire(topic: string): void {
    const wanted = this.#wanted.getOrInsertComputed(topic, () => {
      const id = this.#nextId++
      return { id, cursors: new Map(), subscribers: 0, announced: this.#announce(topic, id) }
    })
    wanted.subscribers += 1
  }

  /** Resolves when publishers know that this actor wants the topic. */
  async announced(topic: string): Promise<void> {
    const wanted = this.#wanted.get(topic)
    if (wanted === undefined) return
    wanted.unconfirmed = await wanted.announced
    wanted.since ??= performance.now()
  }

  release(topic: string): void {
    const wanted = this.#wanted.get(topic)!
    wanted.subscribers--
    if (wanted.subscribers > 0) return
    this.#wanted.delete(topic)
    for (const sender of wanted.cursors.keys()) this.#topicsBySender.get(sender)!.delete(topic)
    this.#withdraw(topic, wanted.id)
  }

  interests(): Interest[] {
    return Array.from(this.#wanted, ([topic, { id }]) => [topic, id, this.ageOf(topic)])
  }

  /** Milliseconds since `subscribe()` resolved, or null if the topic is not wanted. */
  ageOf(topic: string): number | null {
    const wanted = this.#wanted.get(topic)
    if (wanted === undefined) return null
    return wanted.since === undefined ? 0 : Math.ceil(performance.now() - wanted.since)
  }

  /** The wanted topics on which a sender has published. */
  topicsFrom(sender: string): string[] {
    return [...(this.#topicsBySender.get(sender) ?? [])]
  }

  receive(sender: string, delivery: Delivery): Receipt {
    const [topic, interestId, epoch, start, oldest, end, batches, startKind, hasUncountedLoss] = delivery
    const wanted = this.#wanted.get(topic)
    if (wanted?.id !== interestId) return null
    this.#goneSenders.delete(sender)
    let cursor = wanted.cursors.get(sender)
    if (cursor?.epoch !== epoch) {
      if (startKind === 'late' || (startKind === 'assumed' && wanted.unconfirmed?.includes(sender) === true))
        return [this.ageOf(topic)!]
      if (cursor !== undefined) this.#skipTo(topic, cursor, cursor.end)
      cursor = { epoch, next: start, end }
      wanted.cursors.set(sender, cursor)
      this.#topicsBySender.getOrInsert(sender, new Set()).add(topic)
    }
    // The last ends of a stopping sender overtake its other deliveries.
    cursor.end = Math.max(cursor.end, end)
    if (hasUncountedLoss === true) this.#deliver(topic, Infinity)
    this.#skipTo(topic, cursor, oldest)
    for (const [position, batch] of batches) {
      this.#skipTo(topic, cursor, position)
      this.#take(topic, cursor, position, batch)
    }
    return cursor.next
  }

  /** Ignores a batch that is out of order. The sender repeats it in a delivery. */
  receiveGossip(topic: string, [sender, epoch, position, batch]: Gossiped): void {
    const cursor = this.#wanted.get(topic)?.cursors.get(sender)
    if (cursor?.epoch !== epoch) return
    cursor.end = Math.max(cursor.end, position + countOf(batch))
    this.#take(topic, cursor, position, batch)
  }

  /** Reports the messages that a departed sender is known to have had left. */
  senderGone(sender: string): void {
    for (const topic of this.topicsFrom(sender)) {
      const cursor = this.#wanted.get(topic)?.cursors.get(sender)
      if (cursor !== undefined) this.#skipTo(topic, cursor, cursor.end)
    }
    if (this.#topicsBySender.has(sender)) this.#goneSenders.add(sender)
  }

  #take(topic: string, cursor: Cursor, position: number, batch: Batch): void {
    if (position !== cursor.next) return
    cursor.next += countOf(batch)
    this.#deliver(topic, batch)
  }

  #skipTo(topic: string, cursor: Cursor, position: number): void {
    const missed = position - cursor.next
    if (missed <= 0) return
    cursor.next = position
    this.#deliver(topic, missed)
  }
}
