// The rules by which one caller's starts keep their order in a queue, although they commit on different replicas.
// Each start carries its own time, and the time of the caller's previous start. The dispatcher sorts by the first, and holds
// a start back until the previous start has arrived (workflow/queue/start-sorter.ts). So a start should name only a
// previous start of which the dispatcher will hear, or else it waits for a timeout.
import { setNewest } from '../../node/async/bounded.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { ENTITY_CALL_MS } from './protocol.ts'
import type { StartOrder } from './run-requests.ts'

/** A start that was stored this long ago has usually reached its dispatcher, so the next start does not wait for it. */
const RECENT_START_MS = 1_000
const MAX_CLOCK_OFFSET_MS = 2 * ENTITY_CALL_MS
const REMEMBERED_DUPLICATES = 1_000

/** The fields of a {@link StartOrder}, in microseconds since 1970. Rows and hints call them `ticket` and `after`. */
export interface StartTimes {
  /** When the caller made this start. The time also serves as the start's id. */
  readonly at: number
  /** The `at` of the caller's previous start, if this start must wait for it. */
  readonly previous?: number | undefined
}

/** An absent `previous` stays absent, because the tuple's length is part of the stored bytes. */
export function packOrder(times: StartTimes): StartOrder {
  return 'previous' in times ? [times.at, times.previous] : [times.at]
}

export function unpackOrder([at, previous]: StartOrder): StartTimes {
  return { at, previous }
}

export function isStartOrder(sent: unknown): sent is StartOrder {
  return (
    Array.isArray(sent) && Number.isSafeInteger(sent[0]) && (sent[1] === undefined || Number.isSafeInteger(sent[1]))
  )
}

let lastMicros = 0

/** Microseconds since 1970, which never repeat in one process. Milliseconds would not order quick starts on two replicas. */
export function uniqueMicros(now: number): number {
  const precise = performance.timeOrigin + performance.now()
  const micros = Math.floor(1_000 * (Math.abs(precise - now) < 2 ? precise : now))
  // A fake clock stands still, so this counts on. It follows a large step back, such as to the next test's clock.
  lastMicros = micros <= lastMicros && lastMicros - micros < 1_000_000 ? lastMicros + 1 : micros
  return lastMicros
}

// At the caller. An entity's starts roll back with its transaction, so transaction/sent-starts.ts chains those.

interface CalledStart {
  readonly at: number
  /** Until when a new start names this start as its previous, by `performance.now()`. */
  awaitedUntil: number
  hasFailed: boolean
  /** Takes this start's place if it fails. */
  previous: CalledStart | undefined
}

/** Chains one actor's calls that start one workflow. Each names the last start that is still running or has just succeeded. */
export class CallChain {
  #last: CalledStart | undefined
  #running = 0

  async append(call: (order: StartOrder) => Promise<unknown>): Promise<unknown> {
    const previous = this.#previous()
    const start: CalledStart = { at: uniqueMicros(wallTime()), awaitedUntil: Infinity, hasFailed: false, previous }
    this.#last = start
    this.#running += 1
    try {
      const result = await call(packOrder({ at: start.at, previous: previous?.at }))
      start.awaitedUntil = performance.now() + RECENT_START_MS
      start.previous = undefined
      return result
    } catch (error) {
      start.hasFailed = true
      throw error
    } finally {
      this.#running -= 1
    }
  }

  #previous(): CalledStart | undefined {
    let start = this.#last
    while (start?.hasFailed === true) start = start.previous
    // The dispatcher may still be holding that start back, behind an earlier start that is slow.
    if (this.#running > 0) return start
    return start !== undefined && performance.now() < start.awaitedUntil ? start : undefined
  }
}

/** Corrects that chain for the starts that an actor stores itself, while their workflow has no replica. */
export class StoredChain {
  /** The last stored start of each workflow. However old it is, it may reach the dispatcher together with the next start. */
  readonly #last = new Map<string, number>()
  /** The `previous` of each duplicate start, by its `at`. No dispatcher hears of a duplicate, so the chain skips it. */
  readonly #duplicates = new Map<number, number | undefined>()

  timesOf(workflow: string, ofCall: StartOrder | undefined, now: number): StartTimes {
    const given: StartTimes = ofCall === undefined ? { at: uniqueMicros(now) } : unpackOrder(ofCall)
    const previous = given.previous ?? this.#last.get(workflow)
    const followsDuplicate = previous !== undefined && this.#duplicates.has(previous)
    return { at: given.at, previous: followsDuplicate ? this.#duplicates.get(previous) : previous }
  }

  recordStored(workflow: string, { at }: StartTimes): void {
    this.#last.set(workflow, at)
  }

  recordDuplicate({ at, previous }: StartTimes): void {
    setNewest(this.#duplicates, at, previous, REMEMBERED_DUPLICATES)
  }
}

// At the replica that commits the start. `now` is its time in milliseconds.

/** Whether a call's order is too far from the replica's time to be true. The replica then ignores the order. */
export function isFromWrongClock(order: StartOrder, now: number): boolean {
  return Math.abs(unpackOrder(order).at / 1_000 - now) > MAX_CLOCK_OFFSET_MS
}

/**
 * A send names its previous start however old that start is, and the dispatcher may have forgotten it. So the send waits only
 * if it can have overtaken that start: if the two are close together, or if sends are arriving late.
 */
export function orderOfSend(order: StartOrder, now: number): StartOrder {
  const { at, previous } = unpackOrder(order)
  const isLate = now - at / 1_000 > RECENT_START_MS
  const isClose = previous !== undefined && (at - previous) / 1_000 < 2 * RECENT_START_MS
  return packOrder(isLate || isClose ? { at, previous } : { at })
}

/** When a start was made. A caller whose clock is ahead cannot put that in the future. */
export function requestedAtMicros(order: StartOrder | undefined, now: number): number {
  return Math.min(order === undefined ? Infinity : unpackOrder(order).at, uniqueMicros(now))
}

/** A delayed start is sorted by the end of its delay, and waits for no other start. */
export function orderAfterDelay(atMicros: number, delayMs: number): StartOrder {
  return packOrder({ at: atMicros + 1_000 * delayMs })
}

/** A start that waits for its key's run to end names no previous start, which the dispatcher may have forgotten by then. */
export function orderOfSuccessor(order: StartOrder): StartOrder {
  return packOrder({ at: unpackOrder(order).at })
}
