/** Default `nng --timeout`. @limit Option */
export const NNG_CALL_MS = 600_000
/** One request to `greenroom nng`. @limit WebSocket and nanomsg */
export const MAX_NNG_REQUEST_BYTES = 64 * 1024 * 1024
/** Requests in progress. More get `LIMIT_EXCEEDED`. @limit WebSocket and nanomsg, with MAX_NNG_RUNNING_BYTES */
export const MAX_NNG_RUNNING = 4_096
export const MAX_NNG_RUNNING_BYTES = 256 * 1024 * 1024
/** How long the bridge recognises a request that is sent again. @limit Internal */
// REQ resends after one minute by default.
export const NNG_REMEMBER_MS = 600_000
/**
 * Finished requests that the bridge remembers, and the size of their replies.
 * @limit Internal, with MAX_NNG_REPLY_BYTES
 */
export const MAX_NNG_REMEMBERED = 100_000
export const MAX_NNG_REPLY_BYTES = 64 * 1024 * 1024
/** Messages that wait for one SUB socket. Newer messages are dropped and counted. @limit Internal */
export const MAX_NNG_BACKLOG_BYTES = 16 * 1024 * 1024
