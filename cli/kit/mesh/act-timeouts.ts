/** Default milliseconds to wait for the actor's exit. Longer than the shutdown escalation. */
export const END_MS = 15_000

/** Default `drain --timeout`. @limit Option */
// The drain goes on without it.
export const DRAIN_WAIT_MS = 600_000

/** Default `drain --wait`, for each successor. @limit Option */
export const SUCCESSOR_WAIT_MS = 60_000
