import type { Connection } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** The result of a Noise handshake: a cipher for each direction, each with its own key and frame counter. */
interface Ciphers {
  encrypt: (plaintext: Uint8Array) => Pick<Uint8Array, 'subarray'>
  decrypt: (ciphertext: Uint8Array, target?: Uint8Array) => Pick<Uint8Array, 'byteLength'>
}

/** Private fields of `EncryptedMessageStream` of @libp2p/noise. */
interface Encrypted {
  readonly handshake: Ciphers
  readonly stream: { readonly send: (bytes: Uint8Array) => boolean }
}

/**
 * Counts a connection's Noise frames, and changes a direction over to the cipher of a later handshake.
 *
 * The sender ends its old cipher with an empty frame, which Noise never sends by itself. The fast and the stock path
 * both call the two functions of the connection's `handshake` field, so both change over.
 */
export class NoiseSession {
  readonly #noise: Encrypted
  #encrypt: Ciphers['encrypt']
  #decrypt: Ciphers['decrypt']
  #nextDecrypt: Ciphers['decrypt'] | undefined
  #sent = 0
  #received = 0

  /** @param onWorn called with the count, for each frame beyond `frames` under one cipher. It must not send. */
  static of(connection: Connection, frames: number, onWorn: (count: number) => void): NoiseSession | undefined {
    const noise = (connection as { readonly muxer?: { readonly maConn?: Partial<Encrypted> } }).muxer?.maConn
    const used = [noise?.handshake?.encrypt, noise?.handshake?.decrypt, noise?.stream?.send]
    if (used.every((field) => typeof field === 'function')) return new NoiseSession(noise as Encrypted, frames, onWorn)
    warnMissing('muxer.maConn.handshake', 'connections end after 2^32 frames')
    return undefined
  }

  private constructor(noise: Encrypted, frames: number, onWorn: (count: number) => void) {
    const { handshake } = noise
    this.#noise = noise
    this.#encrypt = handshake.encrypt
    this.#decrypt = handshake.decrypt
    handshake.encrypt = (plaintext) => {
      if (++this.#sent >= frames) onWorn(this.#sent)
      return this.#encrypt(plaintext)
    }
    handshake.decrypt = (ciphertext, target) => {
      if (++this.#received >= frames) onWorn(this.#received)
      const plaintext = this.#decrypt(ciphertext, target)
      if (this.#nextDecrypt !== undefined && plaintext.byteLength === 0) {
        this.#decrypt = this.#nextDecrypt
        this.#nextDecrypt = undefined
        this.#received = 0
      }
      return plaintext
    }
  }

  /** Receives with these ciphers after the peer's next empty frame. */
  receiveNextWith({ decrypt }: Ciphers): void {
    this.#nextDecrypt = decrypt
  }

  /** Sends with these ciphers from now on. The peer must be ready for them. */
  sendWith({ encrypt }: Ciphers): void {
    const tag = this.#encrypt(new Uint8Array()).subarray()
    this.#encrypt = encrypt
    this.#sent = 0
    this.#noise.stream.send(Uint8Array.of(0, tag.byteLength, ...tag))
  }
}

/** The ciphers of a stream that Noise has secured. */
export function ciphersOf(secured: object): Ciphers {
  return (secured as Encrypted).handshake
}
