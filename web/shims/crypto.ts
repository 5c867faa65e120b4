// The parts of node:crypto that a guest needs, from the library that libp2p's Noise uses in browsers. Web Crypto is
// asynchronous, and missing on plain HTTP.
import { hkdf } from '@noble/hashes/hkdf.js'
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'

export { equalBytes as timingSafeEqual } from '@noble/ciphers/utils.js'
export { randomBytes } from '@noble/hashes/utils.js'

const HASHES = { sha256 }
type Algorithm = keyof typeof HASHES

interface Hash<Input, Output> {
  update(data: Input): Hash<Input, Output>
  digest(): Output
}
type NodeHash = Hash<Uint8Array | string, Buffer>

export function createHash(algorithm: Algorithm): NodeHash {
  return asNodeHash(HASHES[algorithm].create())
}

export function createHmac(algorithm: Algorithm, key: Uint8Array): NodeHash {
  return asNodeHash(hmac.create(HASHES[algorithm], key))
}

export function hkdfSync(
  algorithm: Algorithm,
  key: Uint8Array,
  salt: Uint8Array,
  info: string,
  size: number,
): Uint8Array {
  return hkdf(HASHES[algorithm], key, salt, Buffer.from(info), size)
}

function asNodeHash(hash: Hash<Uint8Array, Uint8Array>): NodeHash {
  return { update: (data) => asNodeHash(hash.update(Buffer.from(data))), digest: () => Buffer.from(hash.digest()) }
}
