import { createCipheriv, createDecipheriv } from 'node:crypto'
import type { ICryptoInterface } from '@libp2p/noise'
import { defaultCrypto } from '@libp2p/noise/crypto'
import type { ByteList, Bytes, NoiseConnection } from './private-fields.ts'

/**
 * Frames of at least this many bytes use OpenSSL. Noise's WASM cipher is faster for smaller ones: it costs a third as
 * much per call, but 15 times as much per byte.
 */
export const OPENSSL_FROM_BYTES = 512

const CIPHER = 'chacha20-poly1305'
export const TAG_BYTES = 16
const OPTIONS = { authTagLength: TAG_BYTES }

/**
 * A Noise frame in non-contiguous parts. It passes through the handshake, which advances the nonce, to {@link
 * fastCrypto}, which replaces `parts` with the result and sets `tag` when encrypting.
 */
export class Parts {
  parts: Uint8Array[]
  readonly byteLength: number
  tag: Uint8Array | undefined

  constructor(parts: Uint8Array[], byteLength: number) {
    this.parts = parts
    this.byteLength = byteLength
  }
}

/**
 * For noise's `crypto` option. It is noise's default, but also accepts {@link Parts}, which it passes to the same OpenSSL
 * cipher without joining them. The bytes on the wire are the same.
 */
export const fastCrypto: ICryptoInterface = {
  ...defaultCrypto,
  chaCha20Poly1305Encrypt: (plaintext, nonce, ad, key) => {
    if (!(plaintext instanceof Parts)) return defaultCrypto.chaCha20Poly1305Encrypt(plaintext, nonce, ad, key)
    const cipher = createCipheriv(CIPHER, key, nonce, OPTIONS)
    if (ad.byteLength > 0) cipher.setAAD(ad, { plaintextLength: plaintext.byteLength })
    plaintext.parts = plaintext.parts.map((part) => cipher.update(part))
    cipher.final()
    plaintext.tag = cipher.getAuthTag()
    return plaintext
  },
  chaCha20Poly1305Decrypt: (ciphertext, nonce, ad, key, target) => {
    if (!(ciphertext instanceof Parts)) return defaultCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, ad, key, target)
    const decipher = createDecipheriv(CIPHER, key, nonce, OPTIONS)
    decipher.setAuthTag(ciphertext.tag!)
    if (ad.byteLength > 0) decipher.setAAD(ad, { plaintextLength: ciphertext.byteLength })
    ciphertext.parts = ciphertext.parts.map((part) => decipher.update(part))
    decipher.final()
    return ciphertext
  },
}

export function partsOf(bytes: Bytes): Uint8Array[] {
  return bytes instanceof Uint8Array ? [bytes] : [...(bytes as ByteList)]
}

/** Returns a connection's ciphers. With metrics on, they update the packet counters that the fast path bypasses. */
export function countingPackets({ handshake, metrics }: NoiseConnection): NoiseConnection['handshake'] {
  if (metrics === undefined) return handshake
  return {
    encrypt: (plaintext) => {
      const ciphertext = handshake.encrypt(plaintext)
      metrics.encryptedPackets.increment()
      return ciphertext
    },
    decrypt: (ciphertext, target) => {
      try {
        const plaintext = handshake.decrypt(ciphertext, target)
        metrics.decryptedPackets.increment()
        return plaintext
      } catch (error) {
        metrics.decryptErrors.increment()
        throw error
      }
    },
  }
}
