// The limits of port mapping. `port-mapper.ts` does the work, and is loaded only when a root asks for it.

/** Until a failed mapping is logged. @limit NAT */
export const PORT_MAPPING_WAIT_MS = 20_000
/** Router URLs per root. @limit NAT */
export const MAX_GATEWAYS = 4
/** Between checks of the public address. Retries back off from 5 s to this. @limit NAT */
export const PORT_MAPPING_CHECK_MS = 30_000
/** Between renewals of a mapping. @limit NAT */
// A router that has restarted has forgotten it.
export const PORT_MAPPING_RENEW_MS = 300_000
