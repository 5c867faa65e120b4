import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { deriveFrom } from '../../node/network/security/mesh-secrets.ts'
import * as v from '../../node/input/shapes.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'

/** Announcements are padded to this size, so that their length reveals nothing. @limit Protocol */
export const LAN_ANNOUNCEMENT_BYTES = 1_024
const NONCE_BYTES = 12
const TAG_BYTES = 16
const CIPHER = 'aes-256-gcm'
const PURPOSE = 'greenroom/lan/1'

const announcement = v.tuple({ peerId: v.string, addrs: v.list(v.string) })

export interface LanAnnouncement {
  readonly peerId: string
  readonly addrs: readonly string[]
}

/**
 * Encrypts an announcement. Without the secret, two announcements cannot even be linked to one mesh. Trailing addresses
 * that do not fit are omitted.
 */
export function sealAnnouncement({ peerId, addrs }: LanAnnouncement, secret: Uint8Array): Buffer {
  const plain = Buffer.alloc(LAN_ANNOUNCEMENT_BYTES)
  for (let count = addrs.length; count >= 0; count--) {
    const body = encode([peerId, addrs.slice(0, count)])
    if (body.length + 2 > plain.length) continue
    plain.writeUInt16BE(body.length)
    plain.set(body, 2)
    break
  }
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, deriveFrom(secret, PURPOSE), nonce)
  return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()])
}

/** Decrypts an announcement. Returns undefined if it is invalid or from another mesh. */
export function openAnnouncement(sealed: Uint8Array, secret: Uint8Array): LanAnnouncement | undefined {
  if (sealed.length !== NONCE_BYTES + LAN_ANNOUNCEMENT_BYTES + TAG_BYTES) return undefined
  try {
    const decipher = createDecipheriv(CIPHER, deriveFrom(secret, PURPOSE), sealed.subarray(0, NONCE_BYTES))
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
    const plain = Buffer.concat([decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()])
    return v.tryRead(announcement, decode(plain.subarray(2, 2 + plain.readUInt16BE(0))))
  } catch {
    return undefined
  }
}
