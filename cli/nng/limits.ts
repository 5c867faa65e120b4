/** Default milliseconds that one call may take. */
export const NNG_CALL_MS = 600_000
/** Maximum bytes in a request. */
export const MAX_NNG_REQUEST_BYTES = 64 * 1024 * 1024
/** Maximum requests in progress, and their bytes. */
export const MAX_NNG_RUNNING = 4_096
export const MAX_NNG_RUNNING_BYTES = 256 * 1024 * 1024
/** Milliseconds for which a finished request is remembered. REQ resends after one minute by default. */
export const NNG_REMEMBER_MS = 600_000
/** Maximum finished requests remembered, and bytes of their replies. */
export const MAX_NNG_REMEMBERED = 100_000
export const MAX_NNG_REPLY_BYTES = 64 * 1024 * 1024
/** Bytes that may wait for one subscriber. */
export const MAX_NNG_BACKLOG_BYTES = 16 * 1024 * 1024
