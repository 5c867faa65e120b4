// What presence and shared maps take from a user, and give back.
import { InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { encodeInPlace } from '../../rpc/codec/codec.ts'
import { transferable } from '../../rpc/codec/transferable.ts'

/** The name of a presence or a shared map. @limit Live state */
// With its prefix, it must fit into the name of a group.
const MAX_LIVE_NAME_BYTES = 100
/** A key in a presence or a shared map. @limit Live state */
const MAX_LIVE_KEY_BYTES = 1_024
/** An encoded value in a presence or a shared map. @limit Live state */
const MAX_LIVE_VALUE_BYTES = 64 * 1024

/** The group of the actors that have added to a presence is this, followed by its name. */
export const PRESENCE_PREFIX = 'greenroom:presence:'
/** The same for the keepers of a map. The group's name is also the namespace of the map's module. */
export const MAP_PREFIX = 'greenroom:map:'
/** The same for the mirrors that have a witness to hand to a keeper. */
export const WITNESS_PREFIX = 'greenroom:witness:'

/** An entry of a presence or a shared map. Its value is a copy. */
export interface LiveEntry<T> {
  readonly key: string
  readonly value: T
}

/** What has changed since the last item of a watch. Apply `removed` first: a map's new value is in `added`, and its old one in `removed`. */
export interface LiveChanges<T> {
  readonly added: LiveEntry<T>[]
  readonly removed: LiveEntry<T>[]
}

/** Returns the name in Unicode's composed form, as grants have it. @throws InvalidArgument */
export function readName(given: unknown): string {
  const name = typeof given === 'string' ? given.normalize() : given
  if (isText(name, MAX_LIVE_NAME_BYTES) && !name.includes('#')) return name
  throw new InvalidArgument(
    `the name of a presence or a map must be a string of 1 to ${MAX_LIVE_NAME_BYTES} bytes without '#', got ${showGiven(given)}`,
  )
}

/** @throws InvalidArgument */
export function readKey(key: unknown): string {
  if (isText(key, MAX_LIVE_KEY_BYTES)) return key
  throw new InvalidArgument(`a key must be a string of 1 to ${MAX_LIVE_KEY_BYTES} bytes, got ${showGiven(key)}`)
}

/** Values are kept encoded, so that nobody's later change reaches them. @throws InvalidArgument, LimitExceeded */
export function encodeValue(value: unknown): Uint8Array {
  return readEncoded(encodeInPlace(transferable(value, 'value')))
}

/** Checks an encoded value, and copies it out of its buffer. @throws InvalidArgument, LimitExceeded */
export function readEncoded(bytes: unknown): Uint8Array {
  if (!(bytes instanceof Uint8Array)) throw new InvalidArgument(`a value must be encoded, got ${showGiven(bytes)}`)
  if (bytes.length <= MAX_LIVE_VALUE_BYTES) return new Uint8Array(bytes)
  throw new LimitExceeded(
    'MAX_LIVE_VALUE_BYTES',
    `the value has ${bytes.length} bytes, and at most ${MAX_LIVE_VALUE_BYTES} are allowed: keep it elsewhere, and share its id`,
  )
}

function isText(text: unknown, maxBytes: number): text is string {
  return typeof text === 'string' && text !== '' && text.isWellFormed() && Buffer.byteLength(text) <= maxBytes
}
