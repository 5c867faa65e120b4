// Bans and rotations are signed lists: `[domain, layout, mesh, ...fields]`. The first three keep a signature from being
// valid for another kind of message, another layout or another mesh.
import type { Ed25519PrivateKey } from '@libp2p/interface'
import * as v from '../../node/input/shapes.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { isSignedBy, SIGNATURE_BYTES, signBytes } from './signing.ts'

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
