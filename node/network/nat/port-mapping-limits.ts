// The limits of port mapping. `port-mapper.ts` does the work, and is loaded only when a root asks for it.

/** A root logs a warning if no router has opened a port in this time. @limit Internal */
export const PORT_MAPPING_WAIT_MS = 20_000
/** Router URLs per root. @limit Internal */
export const MAX_GATEWAYS = 4
/** How often the public address is checked. After a failure, the delay grows from 5 s to this. @limit Internal */
export const PORT_MAPPING_CHECK_MS = 30_000
/** How often a port mapping is renewed. @limit Internal */
// A router that has restarted has forgotten it.
export const PORT_MAPPING_RENEW_MS = 300_000
