import type { NoiseConnection } from './private-fields.ts'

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
