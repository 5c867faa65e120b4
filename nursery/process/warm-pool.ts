import * as option from '../../node/input/option-types.ts'
import type { OptionType } from '../../node/input/read-options.ts'
import { areaLog } from '../../node/actor/log.ts'
import { type ClockTimer, now, startTimer, stopTimer } from '../../node/scopes/clock.ts'
import type { ParentMessage, PrepareMessage } from './boot-message.ts'
import type { Carrier, CarrierEvents } from './carrier.ts'
import { startProcess } from './process-carrier.ts'
import { changesSince, type ProcessEnvironment, processEnvironment } from './environment.ts'

/** Default and highest `warmActors`. @limit Option, with MAX_WARM_ACTORS */
export const WARM_ACTORS = 2
export const MAX_WARM_ACTORS = 64

/** Delay before the warm pool is refilled. @limit Internal */
// Booting at once would take CPU from the new actor's first calls and from other warm starts.
export const REFILL_MS = 100
/** The longest that a series of warm starts can postpone the refill. */
export const MAX_REFILL_MS = 1_000

export const warmActorsType: OptionType<number> = option.integer(1, MAX_WARM_ACTORS)

const log = areaLog('nursery')

/** An idle warm process. */
interface Waiting {
  readonly carrier: Carrier
  /** The callbacks that the carrier uses. Its actor's owner overwrites them. */
  readonly events: CarrierEvents
  readonly since: ProcessEnvironment
}

/**
 * Pre-booted processes that are connected to this actor and wait for a boot message.
 *
 * A process is never reused, so no actor can see another's memory.
 */
export class WarmPool {
  readonly #size: number
  readonly #message: () => PrepareMessage
  readonly #waiting: Waiting[] = []
  readonly #all = new Map<Carrier, Promise<void>>()
  #booting = 0
  #refill: NodeJS.Timeout | ClockTimer | undefined
  #refillBy = 0
  #closed = false

  constructor(size: number, message: () => PrepareMessage) {
    this.#size = size
    this.#message = message
  }

  /** Number of idle processes. */
  get waiting(): number {
    return this.#waiting.length
  }

  /** Takes an idle process, if there is one, and redirects its events to `events`. */
  take(events: CarrierEvents): Carrier | undefined {
    const next = this.#waiting.shift()
    if (next === undefined) return undefined
    const { carrier, since } = next
    this.#all.delete(carrier)
    Object.assign(next.events, events)
    const changes = changesSince(since)
    if (changes !== undefined) carrier.send(changes)
    return carrier
  }

  tell(message: ParentMessage): void {
    for (const carrier of this.#all.keys()) carrier.send(message)
  }

  /** Starts the missing processes. A failed start is not retried until the next fill. */
  fill(): void {
    while (!this.#closed && this.#waiting.length + this.#booting < this.#size) this.#start()
  }

  /** Schedules a fill, debounced by {@link REFILL_MS}. */
  refill(): void {
    if (this.#closed) return
    const at = now()
    if (this.#refill === undefined) this.#refillBy = at + MAX_REFILL_MS
    stopTimer(this.#refill)
    const fill = (): void => {
      this.#refill = undefined
      this.fill()
    }
    this.#refill = startTimer(Math.min(REFILL_MS, Math.max(0, this.#refillBy - at)), fill)
  }

  /** Kills the unused processes, which have nothing to clean up, and waits for them to exit. */
  async close(): Promise<void> {
    this.#closed = true
    stopTimer(this.#refill)
    for (const carrier of this.#all.keys()) carrier.kill('SIGKILL')
    await Promise.all(this.#all.values())
  }

  #start(): void {
    const gone = Promise.withResolvers<void>()
    let isBooting = true
    this.#booting += 1
    const booted = (): void => {
      if (isBooting) this.#booting -= 1
      isBooting = false
    }
    const forget = (): void => {
      booted()
      this.#all.delete(carrier)
      const at = this.#waiting.findIndex((one) => one.carrier === carrier)
      if (at >= 0) this.#waiting.splice(at, 1)
      gone.resolve()
    }
    const since = processEnvironment()
    const events: CarrierEvents = {
      onMessage: (message) => {
        if (message.type !== 'prepared' || this.#closed) return
        booted()
        this.#waiting.push({ carrier, events, since })
      },
      onError: (error) => log.debug('a warm process could not be started', error),
      onExit: forget,
    }
    const carrier = startProcess({ name: '', stdio: 'inherit', limits: {} }, events)
    this.#all.set(carrier, gone.promise)
    carrier.send(this.#message())
  }
}
