/** Admitted connections per gateway. @limit Guests */
export const MAX_GATEWAY_CONNECTIONS = 16_384
/** Connections that have yet to show an invitation, within 10 s. One more closes the oldest. @limit Guests */
export const MAX_UNADMITTED_GUESTS = 512
/**
 * A guest has no failure detector. It probes its gateway this often, and waits this long for the answer.
 * @limit Other
 */
export const GATEWAY_PROBE_MS = 30_000
