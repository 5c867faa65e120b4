import { createPrivateKey, createPublicKey, sign, verify } from 'node:crypto'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { setNewest } from '../../node/async/bounded.ts'
import * as v from '../../node/input/shapes.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'

export const SIGNATURE_BYTES = 64

/** Signs synchronously; libp2p's `sign` may return a promise. */
export function signBytes(bytes: Uint8Array, { raw }: Ed25519PrivateKey): Uint8Array {
  // A libp2p private key is the 32-byte seed followed by the public key.
  const key = createPrivateKey({ key: raw.subarray(0, 32), format: 'raw-private', asymmetricKeyType: 'ed25519' })
  return new Uint8Array(sign(null, bytes, key))
}

/** Verifies a signature. @throws Error when the peer id is not Ed25519 */
export function isSignedBy(peerId: string, bytes: Uint8Array, signature: Uint8Array): boolean {
  const key = createPublicKey({ key: publicKeyIn(peerId), format: 'raw-public', asymmetricKeyType: 'ed25519' })
  return verify(null, bytes, key, signature)
}

/** Size of the key cache. Many records name the same root and parent. */
const MAX_KNOWN_KEYS = 256
const knownKeys = new Map<string, Uint8Array>()

/** The public key in a peer id. @throws Error when it is not a canonical Ed25519 peer id */
export function publicKeyIn(text: string): Uint8Array {
  let key = knownKeys.get(text)
  if (key !== undefined) return key
  key = readKey(text)
  setNewest(knownKeys, text, key, MAX_KNOWN_KEYS)
  return key
}

function readKey(text: string): Uint8Array {
  const peerId = peerIdFromString(text)
  // Accept only the canonical form, so that one key cannot have two ids.
  if (peerId.type !== 'Ed25519' || peerId.toString() !== text) throw new Error('not a valid Ed25519 peer id')
  return peerId.publicKey.raw
}

export const peerIdShape = v.matching('the peer id of an Ed25519 key', isPeerId)

export function isPeerId(value: unknown): value is string {
  if (typeof value !== 'string' || value.length > 128) return false
  try {
    publicKeyIn(value)
    return true
  } catch {
    return false
  }
}

// Bans and rotations are signed lists: `[domain, layout, mesh, ...fields]`. The first three keep a signature from being
// valid for another kind of message, another layout or another mesh.

/** One kind of signed list. */
export interface Envelope<T> {
  readonly domain: string
  readonly layout: number
  readonly maxBytes: number
  /** The list after the first three entries. `by.id` is the signer. */
  readonly fields: v.Shape<T>
  readonly fail: (why: string) => Error
}

interface Signed {
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
}

export function signFields(
  { domain, layout }: Envelope<unknown>,
  fields: readonly unknown[],
  mesh: string,
  key: Ed25519PrivateKey,
): Signed {
  const bytes = encode([domain, layout, mesh, ...fields]).slice()
  return { bytes, signature: signBytes(bytes, key) }
}

/** Decodes a signed list, and verifies its fields and its signature. @throws the envelope's error */
export function openSigned<T extends { readonly by: { readonly id: string } }>(
  envelope: Envelope<T>,
  { bytes, signature }: Signed,
  mesh: string,
): T {
  const { maxBytes, fields, fail } = envelope
  if (bytes.byteLength > maxBytes || signature.byteLength !== SIGNATURE_BYTES) throw fail('its size is wrong')
  const value = decode(bytes)
  if (!Array.isArray(value)) throw fail('its format is unknown')
  const [domain, layout, of] = value as unknown[]
  if (domain !== envelope.domain || layout !== envelope.layout || of !== mesh)
    throw fail('it is for another mesh or version')
  const opened = v.read(fields, value.slice(3), fail)
  if (!isSignedBy(opened.by.id, bytes, signature)) throw fail(`it is not signed by ${opened.by.id}`)
  return opened
}
