import { encodeMessage } from '../../discovery/core/state/messages.ts'
import { parseMessage } from '../../discovery/core/state/parse-message.ts'
import type { Message } from '../../discovery/core/state/messages.ts'
import { encode } from '../../rpc/codec/codec.ts'
import { unseal } from './actor.ts'

/** What a frame, yamux and noise put around a message, in bytes: 4 + 12 + 18. */
const framing = 34

/** How a release writes and reads messages. */
export interface Codec {
  readonly encodeMessage: typeof encodeMessage
  readonly parseMessage: typeof parseMessage
}

export const CODEC: Codec = { encodeMessage, parseMessage }

const parsed = new WeakMap<Message, Message>()
const sizes = new WeakMap<Message, number>()

/** A message as it is read at the other end; read once, and shared by all who get it. */
export function overTheWire<M extends Message>(message: M): M {
  let arrived = parsed.get(message)
  if (arrived === undefined) {
    arrived = parseMessage(encodeMessage(message), unseal)
    parsed.set(message, arrived)
  }
  // it is of the type that was sent
  return arrived as M
}

/** A message as one release writes it and another reads it. */
export function betweenReleases<M extends Message>(message: M, writer: Codec, reader: Codec): M {
  return reader.parseMessage(writer.encodeMessage(message), unseal) as M
}

/** Bytes that a message takes on the wire, in the project's own encoding. */
export function bytesOf(message: Message): number {
  let size = sizes.get(message)
  if (size === undefined) {
    size = encode(encodeMessage(message)).length + framing
    sizes.set(message, size)
  }
  return size
}

/** A message's bytes as a text: equal for equal messages. */
export function keyOf(message: Message): string {
  return Buffer.from(encode(encodeMessage(message))).toString('latin1')
}
