/** Milliseconds of silence after which a viewer counts as gone and a hold ends. */
export const DEBUG_LEASE_MS = 10_000
/** Milliseconds between renewals of a session or a hold. */
export const DEBUG_RENEW_MS = 2_000
/** Milliseconds between checks that a viewer still has a grant. */
export const DEBUG_GRANT_CHECK_MS = 1_000
/** Milliseconds that a debug agent has to start and be reached. */
export const AGENT_START_MS = 30_000
/** Milliseconds that a prompt waits for the callers of a stopped actor to report. */
export const HOLD_REPORT_MS = 3_000
/** Milliseconds for which an expression may block the actor. */
export const EVALUATE_MS = 3_000
/** Milliseconds that `--stuck` waits for the actor to run JavaScript. */
export const INTERRUPT_MS = 5_000
/** Tasks of one actor that wait for the prompt. Further ones do not stop. */
export const MAX_STOPPED_TASKS = 16
/** Viewers of one actor. */
export const MAX_VIEWERS = 8
/** Grants of one viewer that keep its session open. */
export const MAX_VIEWER_GRANTS = 256
/** Stops, here or elsewhere, for which one actor holds timers. */
export const MAX_HOLDS = 4_096
/** Actors that a paused actor notifies directly. */
export const MAX_HOLD_TARGETS = 256
/** Frames of one stack whose variables are kept. */
export const MAX_DEBUG_FRAMES = 16
/** Throws per second whose variables are kept. Each costs a few milliseconds. */
export const MAX_KEPT_THROWS = 100
/** Characters of one printed value. */
export const MAX_SHOWN_CHARACTERS = 20_000
/** Characters of inspector output, such as a heap snapshot, that wait for a viewer. */
export const MAX_INSPECTOR_BACKLOG = 2 ** 32
