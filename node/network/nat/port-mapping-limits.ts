// The limits of port mapping. `port-mapper.ts` does the work, and is loaded only when a root asks for it.

/** Milliseconds without a mapping before a warning is logged. */
export const PORT_MAPPING_WAIT_MS = 20_000
/** Maximum routers per root. */
export const MAX_GATEWAYS = 4
/** Milliseconds between checks of a router's public address, and the longest pause between retries. */
export const PORT_MAPPING_CHECK_MS = 30_000
/** Milliseconds after which a mapping is renewed. A router that has restarted has forgotten it. */
export const PORT_MAPPING_RENEW_MS = 300_000
