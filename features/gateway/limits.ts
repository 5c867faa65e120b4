/** Admitted connections per gateway. @limit Guests */
export const MAX_GATEWAY_CONNECTIONS = 16_384
/**
 * Connections that have not yet shown an invitation; each has 10 s to do so. One more closes the oldest.
 * @limit Internal
 */
export const MAX_UNADMITTED_GUESTS = 512
/**
 * A guest has no failure detector. It probes its gateway this often, and waits this long for the answer.
 * @limit Internal
 */
export const GATEWAY_PROBE_MS = 30_000
