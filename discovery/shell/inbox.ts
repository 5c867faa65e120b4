import { setNewest } from '../../node/async/bounded.ts'
import { describeError, ProtocolError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import { HeapBudget } from '../../rpc/codec/heap-budget.ts'
import type { Message } from '../core/state/messages.ts'
import { readMessage } from '../core/state/parse-message.ts'
import type { ActorRecord, SignedRecord } from '../records/record.ts'
import { observeClock } from './message-clock.ts'
import { meshTime } from '../../node/scopes/mesh-clock.ts'

/** Sustained rate limit per peer. Excess messages are dropped. @limit Protocol */
export const MESSAGES_PER_SECOND = 1_000
/** Burst limit per peer: enough for the backlog of a process that was stopped for a minute. @limit Protocol */
export const MESSAGES_AT_ONCE = 4_000
/** This many rate-limited messages count as one protocol violation. @limit Protocol */
export const EXCESS_PER_STRIKE = 256
/**
 * Bytes of decoded messages per peer that may wait for signature checks. Excess messages are dropped.
 * @limit Protocol
 */
export const MAX_UNREAD_BYTES = 8 * 1024 * 1024
/** Time budget for signature checks per event loop turn, shared by all peers. @limit Internal */
export const READING_MS = 4
/** Maximum peers tracked by the rate limiter. */
const MAX_WATCHED_PEERS = 8_192

/** How a message arrived. For gossip, `from` is the neighbour that forwarded it. */
export type Via = 'stream' | 'gossip'

/** `left out` means dropped because of a limit or as a repeat, without blaming the sender. */
export type Verdict = 'taken' | 'refused' | 'left out'

/** Counts since the actor started. */
export interface Refusals {
  /** Malformed messages, and messages with an invalid record. */
  refusedMessages: number
  /** Messages over a peer's rate or byte limit. */
  excessMessages: number
}

export interface InboxOptions {
  /** This actor's peer id. */
  readonly self: string
  /** Verifies a record received from a neighbour. @throws BadRecord */
  readonly open: (signed: SignedRecord, from: string, via: Via) => ActorRecord
  /** Whether gossip has no news, so that it is neither read nor forwarded. */
  readonly isRepeat: (message: Message) => boolean
  readonly onMessage: (from: string, via: Via, message: Message) => void
  /** Reports a protocol violation. */
  readonly onViolation: (peer: string, error: ProtocolError) => void
}

interface Unread {
  readonly from: string
  readonly via: Via
  readonly bytes: number
  readonly reading: Generator<undefined, Message>
  readonly done: (verdict: Verdict) => void
}

interface Sender {
  /** The mesh time at which this peer's leaky bucket is empty. */
  drainedAt: number
  excess: number
  unread: Unread[]
  unreadBytes: number
}

/**
 * Rate-limits and parses discovery messages in time slices. A signature check takes 0.1 ms and a page may need
 * hundreds, which would block the event loop.
 *
 * An invalid message is refused whole and counts as a protocol violation by its sender. This holds for gossip too,
 * because peers validate messages before forwarding them.
 */
export class Inbox {
  readonly refusals: Refusals = { refusedMessages: 0, excessMessages: 0 }
  readonly #options: InboxOptions
  readonly #senders = new Map<string, Sender>()
  /** Senders with queued messages, in round-robin order. */
  readonly #waiting = new Set<Sender>()
  /** Bounds the queues of all peers together, because a member can make new peer ids. */
  readonly #heap = new HeapBudget(0.125)
  readonly #log = areaLog('discovery')
  #turn: NodeJS.Immediate | undefined
  #readUntil = 0
  #closed = false

  constructor(options: InboxOptions) {
    this.#options = options
  }

  /** Handles a decoded message. Returns a promise only if its signature checks must be deferred. */
  receive(from: string, via: Via, value: unknown, bytes: number): Verdict | Promise<Verdict> {
    if (this.#closed) return 'left out'
    const sender = this.#senderOf(from)
    if (!this.#isWithinRate(from, via, sender)) return 'left out'
    observeClock(value)
    const reading = readMessage(value, (signed) => this.#options.open(signed, from, via))
    const unread: Unread = { from, via, bytes, reading, done: ignore }
    // These skip the queue, so that neither a probe's ack nor a refutation waits behind a page.
    if (!carriesFacts(value) || accuses(value, this.#options.self)) return this.#read(unread, Infinity) ?? 'left out'
    if (sender.unread.length === 0) {
      const verdict = this.#read(unread, this.#beginTurn())
      if (verdict !== undefined) return verdict
    }
    if (sender.unreadBytes + bytes > MAX_UNREAD_BYTES || bytes > this.#heap.free) {
      this.refusals.excessMessages++
      return 'left out'
    }
    const { promise, resolve } = Promise.withResolvers<Verdict>()
    sender.unread.push({ ...unread, done: resolve })
    sender.unreadBytes += bytes
    this.#heap.hold(bytes)
    this.#waiting.add(sender)
    return promise
  }

  close(): void {
    this.#closed = true
    clearImmediate(this.#turn)
    for (const { unread } of this.#waiting) for (const { done } of unread) done('left out')
    this.#waiting.clear()
    this.#senders.clear()
  }

  /** Returns the deadline of the current time slice. */
  #beginTurn(): number {
    if (this.#turn === undefined) {
      this.#readUntil = performance.now() + READING_MS
      this.#turn = setImmediate(() => this.#resume())
    }
    return this.#readUntil
  }

  #resume(): void {
    this.#turn = undefined
    if (this.#waiting.size === 0) return
    const until = this.#beginTurn()
    for (const sender of this.#waiting) {
      this.#waiting.delete(sender)
      const [unread] = sender.unread
      if (unread !== undefined) {
        const verdict = this.#read(unread, until)
        if (verdict !== undefined) {
          sender.unread.shift()
          sender.unreadBytes -= unread.bytes
          this.#heap.hold(-unread.bytes)
          unread.done(verdict)
        }
      }
      // Requeue at the back, for fairness.
      if (sender.unread.length > 0) this.#waiting.add(sender)
      if (performance.now() >= until || this.#closed) return
    }
  }

  /** Continues parsing. Returns undefined if not finished by `until`. */
  #read({ from, via, reading }: Unread, until: number): Verdict | undefined {
    let message: Message
    try {
      for (;;) {
        if (performance.now() >= until) return undefined
        const step = reading.next()
        if (step.done === true) {
          message = step.value
          break
        }
      }
    } catch (error) {
      return this.refuse(from, via, error)
    }
    if (via === 'gossip' && this.#options.isRepeat(message)) return 'left out'
    this.#options.onMessage(from, via, message)
    return 'taken'
  }

  /** Counts, logs and reports an invalid message. */
  refuse(from: string, via: Via, error: unknown): Verdict {
    this.refusals.refusedMessages++
    const what = via === 'gossip' ? 'gossip' : 'a message'
    this.#log.warn(`${what} from ${from.slice(-8)} was refused: ${describeError(error)}`)
    this.#options.onViolation(from, new ProtocolError(describeError(error), { cause: error }))
    return 'refused'
  }

  #isWithinRate(from: string, via: Via, sender: Sender): boolean {
    const now = meshTime()
    const cost = 1_000 / MESSAGES_PER_SECOND
    sender.drainedAt = Math.max(now, sender.drainedAt) + cost
    if (sender.drainedAt - now <= MESSAGES_AT_ONCE * cost) return true
    sender.drainedAt -= cost
    this.refusals.excessMessages++
    // A forwarder is not to blame for the rate of gossip.
    if (via === 'stream' && ++sender.excess % EXCESS_PER_STRIKE === 0)
      this.#options.onViolation(
        from,
        new ProtocolError(`${sender.excess} messages exceeded the limit of ${MESSAGES_PER_SECOND} a second`),
      )
    return false
  }

  #senderOf(peer: string): Sender {
    const sender = this.#senders.get(peer) ?? { drainedAt: 0, excess: 0, unread: [], unreadBytes: 0 }
    // Reinsert to keep the map in LRU order.
    setNewest(this.#senders, peer, sender, MAX_WATCHED_PEERS)
    return sender
  }
}

function carriesFacts(value: unknown): value is { readonly type?: unknown; readonly facts: unknown } {
  return typeof value === 'object' && value !== null && 'facts' in value
}

/**
 * Whether a message has only an accusation or a death notice of this peer. The queue gets one time slice per event loop
 * turn, so an overloaded root would otherwise read it after the verdict.
 */
function accuses({ type, facts }: { readonly type?: unknown; readonly facts: unknown }, peerId: string): boolean {
  if (type !== 'facts' || !Array.isArray(facts) || facts.length !== 1) return false
  const [fact] = facts as unknown[]
  return Array.isArray(fact) && fact[1] === peerId
}

const ignore = (): void => {}
