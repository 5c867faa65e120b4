/** The smallest buffer that is freed eagerly. */
export const RELEASE_FROM_BYTES = 4 * 1024

/**
 * Frees an array that is no longer needed, if it covers its whole buffer.
 *
 * V8 runs a full collection for about every 64 MB of external memory, which takes a third of a bulk receiver's time.
 */
export function release(bytes: Uint8Array): void {
  const { buffer } = bytes
  if (bytes.byteLength < RELEASE_FROM_BYTES || bytes.byteLength !== buffer.byteLength) return
  if (buffer instanceof ArrayBuffer) buffer.transfer(0)
}
