import { truncate } from '../../node/actor/safe-text.ts'
import { setNewest } from '../../node/async/bounded.ts'
import { describeCauses, describeError } from '../../node/errors/errors.ts'

/** Different errors kept for each function, and characters of each. @limit Internal, with MAX_ERROR_TEXT */
export const MAX_RECENT_ERRORS = 5
export const MAX_ERROR_TEXT = 300

/** The failures of one function that had the same text. */
export interface CountedError {
  readonly text: string
  readonly count: number
  /** Milliseconds since the epoch of the latest. */
  readonly at: number
  /** Peer id of the latest one's caller. */
  readonly peer: string
}

/** The latest errors of one function. It keeps texts only, because an error may hold any amount of memory. */
export class RecentErrors {
  readonly #errors = new Map<string, CountedError>()

  add(error: unknown, peer: string): void {
    // The copy lets go of the whole message, which a slice would keep.
    const text = Buffer.from(truncate(describeError(error) + describeCauses(error), MAX_ERROR_TEXT)).toString()
    const count = (this.#errors.get(text)?.count ?? 0) + 1
    setNewest(this.#errors, text, { text, count, at: Date.now(), peer }, MAX_RECENT_ERRORS)
  }

  read(): CountedError[] {
    return [...this.#errors.values()]
  }
}
