import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { AbortOptions, MessageStream } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { MAX_SECRETS } from './mesh-secrets.ts'

const NONCE_BYTES = 16
const TAG_BYTES = 16

/** The two sides have no secret in common. */
export class SecretRefused extends Error {
  override readonly name = 'SecretRefused'
}

/*
 * Noise needs its prologue before the first message, so peers with several secrets must agree on one first. The
 * dialler sends a nonce and its HMAC under each key, and the listener picks a key that it also has. An eavesdropper
 * learns nothing about the keys, not even whether two connections belong to the same mesh.
 */

/** Offers keys in order of preference, and returns the chosen index. A single key needs no round trip. */
export async function offerKeys(
  stream: MessageStream,
  keys: readonly Uint8Array[],
  options: AbortOptions = {},
): Promise<number> {
  const bytes = byteStream(stream)
  const nonce = randomBytes(NONCE_BYTES)
  const offered = keys.slice(0, MAX_SECRETS)
  const tags = offered.map((key) => tagOf(key, nonce))
  await bytes.write(Buffer.concat([Buffer.of(offered.length), nonce, ...tags]), options)
  let chosen = 0
  if (offered.length > 1) {
    const answer = await bytes.read({ bytes: 1, ...options }).catch((cause: unknown) => {
      throw new SecretRefused('the other side has none of these secrets', { cause })
    })
    chosen = answer?.get(0) ?? offered.length
    if (chosen >= offered.length) throw new SecretRefused('the other side chose a secret that was not offered')
  }
  bytes.unwrap()
  return chosen
}

/**
 * Answers an offer, and returns the index in `keys` of the chosen key.
 *
 * @throws SecretRefused when no offered key is known
 */
export async function takeOffer(
  stream: MessageStream,
  keys: readonly Uint8Array[],
  options: AbortOptions = {},
): Promise<number> {
  const bytes = byteStream(stream)
  const head = (await bytes.read({ bytes: 1 + NONCE_BYTES, ...options })).subarray()
  const count = head[0] ?? 0
  if (count === 0 || count > MAX_SECRETS)
    throw new SecretRefused(`${count} secrets were offered, not 1 to ${MAX_SECRETS}`)
  const tags = (await bytes.read({ bytes: count * TAG_BYTES, ...options })).subarray()
  const own = keys.map((key) => tagOf(key, head.subarray(1)))
  for (let index = 0; index < count; index++) {
    const tag = tags.subarray(index * TAG_BYTES, (index + 1) * TAG_BYTES)
    const known = own.findIndex((one) => timingSafeEqual(one, tag))
    if (known < 0) continue
    if (count > 1) await bytes.write(Uint8Array.of(index), options)
    bytes.unwrap()
    return known
  }
  throw new SecretRefused('none of the secrets that were offered is known here')
}

function tagOf(key: Uint8Array, nonce: Uint8Array): Buffer {
  return createHmac('sha256', key).update(nonce).digest().subarray(0, TAG_BYTES)
}
