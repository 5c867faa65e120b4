// A page has no fast path, so a stream's bytes always come as events.
import type { Stream } from '@libp2p/interface'

export function onBytes(stream: Stream, listener: (bytes: Uint8Array) => unknown): void {
  stream.addEventListener('message', ({ data }) => listener(data.subarray()))
}

export function sendParts(): undefined {}
