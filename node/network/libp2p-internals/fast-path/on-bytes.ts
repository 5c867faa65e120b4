import type { Stream } from '@libp2p/interface'
import { noteBuffer } from '../../../system/early-gc.ts'

/** Set by {@link onBytes}: the listener that the fast path calls directly. */
export const TAKES_BYTES = Symbol('greenroom takes bytes')
/** Set by the fast path: sends bytes in parts if it can do so at once, and keeps none of them. */
export const SENDS_PARTS = Symbol('greenroom sends parts')

/** Receives a stream's bytes. Returns `false` if their memory may be freed. */
export type BytesListener = (bytes: Uint8Array) => unknown

/** See {@link sendParts}. */
export type PartsSender = (parts: readonly Uint8Array[], bytes: number) => boolean | undefined

/**
 * Subscribes to a stream's bytes. The fast path calls the listener directly, because dispatching an event is most of
 * the cost of a small message. The stock path uses `message` events.
 */
export function onBytes(stream: Stream & { [TAKES_BYTES]?: BytesListener }, listener: BytesListener): void {
  stream.addEventListener('message', ({ data }) => {
    // The ciphertext and the plaintext each have a buffer that only garbage collection frees.
    noteBuffer(2 * data.byteLength)
    if (data instanceof Uint8Array) listener(data)
    else for (const part of data) listener(part)
  })
  stream[TAKES_BYTES] = listener
}

/**
 * Sends several buffers without joining them. The caller may reuse them as soon as this returns.
 *
 * @returns false to wait for a drain; undefined if the fast path is unavailable and nothing was sent
 */
export function sendParts(
  stream: Stream & { [SENDS_PARTS]?: PartsSender },
  parts: readonly Uint8Array[],
  bytes: number,
): boolean | undefined {
  return stream[SENDS_PARTS]?.(parts, bytes)
}
