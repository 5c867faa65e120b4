/** Connections of admitted guests at one gateway. */
export const MAX_GATEWAY_CONNECTIONS = 3_072
/** Connections that have not shown a valid invitation. Beyond this, the oldest is closed. */
export const MAX_UNADMITTED_GUESTS = 512
/** A guest has no failure detector. It probes its gateway this often, and waits this long for the answer. */
export const GATEWAY_PROBE_MS = 30_000
