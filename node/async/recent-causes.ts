import { describeError } from '../errors/errors.ts'

/** A failure that goes on is logged again after this long. @limit Internal */
const REPEAT_CAUSE_MS = 600_000
/** Causes that are logged in that time. It bounds the log if each message differs, as by a key. @limit Internal */
const MAX_RECENT_CAUSES = 32

/** Remembers which failures were logged lately, so that a repeated one does not flood the log. */
export class RecentCauses {
  /** By the error's class and message. */
  readonly #loggedAt = new Map<string, number>()

  /** Returns whether to log a failure, and if so remembers it. */
  admit(error: unknown): boolean {
    const now = performance.now()
    for (const [cause, at] of this.#loggedAt) if (now - at >= REPEAT_CAUSE_MS) this.#loggedAt.delete(cause)
    const cause = describeError(error)
    if (this.#loggedAt.has(cause) || this.#loggedAt.size >= MAX_RECENT_CAUSES) return false
    this.#loggedAt.set(cause, now)
    return true
  }

  clear(): void {
    this.#loggedAt.clear()
  }
}
