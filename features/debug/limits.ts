/** Milliseconds of silence after which a viewer counts as gone and a hold ends. @limit Other */
export const DEBUG_LEASE_MS = 10_000
/** Milliseconds between renewals of a session or a hold. @limit Internal */
export const DEBUG_RENEW_MS = 2_000
/** Milliseconds between checks that a viewer still has a grant. @limit Internal */
export const DEBUG_GRANT_CHECK_MS = 1_000
/** Milliseconds that a debug agent has to start and be reached. @limit Other */
export const AGENT_START_MS = 30_000
/** A prompt's wait for the chain of callers. @limit Debugging */
export const HOLD_REPORT_MS = 3_000
/** For an expression, up to its first `await`. @limit Debugging */
export const EVALUATE_MS = 3_000
/** Milliseconds that `--stuck` waits for the actor to run JavaScript. @limit Other */
export const INTERRUPT_MS = 5_000
/** Per actor. Further tasks do not stop. @limit Debugging */
export const MAX_STOPPED_TASKS = 16
/** Per actor. @limit Debugging */
export const MAX_VIEWERS = 8
/** Grants of one viewer that keep its session open. @limit Other */
export const MAX_VIEWER_GRANTS = 256
/** Stops, anywhere, for which an actor holds timers. @limit Debugging */
export const MAX_HOLDS = 4_096
/** Actors that a paused actor notifies directly. @limit Other */
export const MAX_HOLD_TARGETS = 256
/** Frames per stack whose variables are kept. @limit Debugging */
export const MAX_DEBUG_FRAMES = 16
/** Throws per second whose variables are kept. @limit Debugging */
// Each costs a few milliseconds.
export const MAX_KEPT_THROWS = 100
/** One printed value. @limit Debugging */
export const MAX_SHOWN_CHARACTERS = 20_000
/** Characters of inspector output that wait for a viewer. @limit Debugging */
// A heap snapshot must fit.
export const MAX_INSPECTOR_BACKLOG = 2 ** 32
