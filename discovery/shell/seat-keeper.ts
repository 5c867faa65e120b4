import { SLOW_CODE } from '../../node/actor/log.ts'
import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { describeError, type ActorRef } from '../../node/errors/errors.ts'
import type { Input } from '../core/state/input.ts'
import { seatInMemory, type SeatOptions, type StoredSeat } from '../core/state/seat-state.ts'
import type { SeatFile } from './seat-file.ts'

/** Performs the core's effects on the file of its seat, and reports a disk that fails or is slow. */
export class SeatKeeper {
  readonly options: SeatOptions | undefined
  readonly #file: SeatFile | undefined
  readonly #feed: (input: Input) => void
  #busy: Promise<unknown> = Promise.resolve()

  constructor(seat: SeatFile | 'memory' | undefined, self: ActorRef, feed: (input: Input) => void) {
    this.#feed = feed
    if (seat === 'memory') this.options = seatInMemory(self.id)
    else if (seat !== undefined) {
      this.#file = seat
      this.options = { found: seat.found, isHeld: () => seat.isHeld() }
    }
  }

  /** @param slowMs the time above which a write is reported */
  async write(stored: StoredSeat, slowMs: number): Promise<void> {
    const began = performance.now()
    const isSaved = await this.#attempt(async (file) => await writeIfHeld(file, stored))
    if (performance.now() - began > slowMs)
      this.#warn(`is slow, so elections take longer: use a faster disk ${SLOW_CODE}`)
    this.#feed({ type: 'persisted', isSaved: isSaved === true })
  }

  async take(from: string): Promise<void> {
    this.#feed({ type: 'seatFound', found: await this.#attempt((file) => file.take(from)) })
  }

  async close(): Promise<void> {
    await this.#busy
    await this.#file?.close()
  }

  /** Runs one use of the file after the other. Undefined after a failure. */
  async #attempt<T>(use: (file: SeatFile) => Promise<T>): Promise<T | undefined> {
    const attempt = this.#busy
      .then(async () => await use(this.#file!))
      .catch((error: unknown) => {
        this.#warn(`fails, so it may not vote: ${describeError(error)}`)
        return undefined
      })
    this.#busy = attempt
    return await attempt
  }

  #warn(problem: string): void {
    warnRarely(this, 'discovery', `this root keeps its votes in ${this.#file!.path}, which ${problem}`)
  }
}

async function writeIfHeld(file: SeatFile, stored: StoredSeat): Promise<boolean> {
  try {
    await file.write(stored)
    return true
  } catch (error) {
    // A write also fails when another root has taken the seat.
    if (file.isHeld()) throw error
    return false
  }
}
