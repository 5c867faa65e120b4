/** Milliseconds of silence after which a viewer counts as gone and a hold ends. @limit Internal */
export const DEBUG_LEASE_MS = 10_000
/** Milliseconds between renewals of a session or a hold. @limit Internal */
export const DEBUG_RENEW_MS = 2_000
/** Milliseconds between checks that a viewer still has a grant. @limit Internal */
export const DEBUG_GRANT_CHECK_MS = 1_000
/** Milliseconds that a debug agent has to start and be reached. @limit Internal */
export const AGENT_START_MS = 30_000
/** How long a prompt waits to learn the chain of callers. @limit Internal */
export const HOLD_REPORT_MS = 3_000
/** The time for an expression at the prompt, up to its first `await`. @limit Internal */
export const EVALUATE_MS = 3_000
/** Milliseconds that `--stuck` waits for the actor to run JavaScript. @limit Internal */
export const INTERRUPT_MS = 5_000
/** Tasks of one actor that are stopped at a time. Further tasks do not stop. @limit Internal */
export const MAX_STOPPED_TASKS = 16
/** Debuggers that are attached to one actor. @limit Debugging */
export const MAX_VIEWERS = 8
/** Grants of one viewer that keep its session open. @limit Internal */
export const MAX_VIEWER_GRANTS = 256
/** Stopped tasks, anywhere in the mesh, for which one actor suspends its deadlines. @limit Debugging */
export const MAX_HOLDS = 4_096
/** Actors that a paused actor notifies directly. @limit Internal */
export const MAX_HOLD_TARGETS = 256
/** Frames per stack whose variables are kept. @limit Internal */
export const MAX_DEBUG_FRAMES = 16
/** Throws per second whose variables are kept. @limit Internal */
// Each costs a few milliseconds.
export const MAX_KEPT_THROWS = 100
/** One printed value. @limit Internal */
export const MAX_SHOWN_CHARACTERS = 20_000
/** Characters of inspector output that wait for a viewer. @limit Debugging */
// A heap snapshot must fit.
export const MAX_INSPECTOR_BACKLOG = 2 ** 32
