import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { deriveFrom, MAX_SECRETS, type MeshSecrets } from '../security/mesh-secrets.ts'

/*
 * A handoff request asks a root to pass the socket to one of its descendants. It is framed as a multistream-select
 * proposal. So a root that ignores it, for any reason, leaves libp2p to refuse it. That hangs up, because the header
 * is missing.
 */

const HANDOFF_PROTOCOL = '/greenroom/handoff/1'
/** The byte that the wanted actor sends once it has the socket. */
export const HANDOFF_ACCEPTED = 0x01

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** The limit of multistream-select. A request is always over 127 bytes, so its varint length has two bytes. */
const MAX_BYTES = 1_024

/** Encrypts the wanted peer id under each valid secret, so that an eavesdropper cannot tell who is called. */
export function encodeHandoffRequest(peer: string, secrets: MeshSecrets): Buffer {
  const sealed = keysOf(secrets).map((key) => seal(peer, key))
  const line = Buffer.from(`${HANDOFF_PROTOCOL}/${sealed.join('/')}\n`)
  return Buffer.concat([Buffer.of(0x80 | (line.length & 0x7f), line.length >> 7), line])
}

/** Whether the first bytes of a connection may be the start of a request whose rest is still to come. */
export function isPartialRequest(bytes: Buffer): boolean {
  if (bytes[0]! < 0x80) return false
  if (bytes.length < 2) return true
  const length = (bytes[0]! & 0x7f) | (bytes[1]! << 7)
  return length <= MAX_BYTES && bytes.length < 2 + length
}

/** Returns the wanted peer id, or undefined unless the bytes are a request made with a valid secret. */
export function decodeHandoffRequest(bytes: Buffer, secrets: MeshSecrets): string | undefined {
  const line = bytes.toString('latin1', 2, 2 + MAX_BYTES)
  if (!line.startsWith(`${HANDOFF_PROTOCOL}/`) || !line.endsWith('\n')) return undefined
  const sealed = line.slice(HANDOFF_PROTOCOL.length + 1, -1).split('/', MAX_SECRETS)
  return keysOf(secrets).flatMap((key) => sealed.flatMap((text) => unseal(text, key) ?? []))[0]
}

function keysOf(secrets: MeshSecrets): Uint8Array[] {
  return secrets.valid().map(({ secret }) => deriveFrom(secret, 'greenroom/handoff/1'))
}

function seal(peer: string, key: Uint8Array): string {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, key, nonce)
  return Buffer.concat([nonce, cipher.update(peer), cipher.final(), cipher.getAuthTag()]).toString('base64url')
}

function unseal(text: string, key: Uint8Array): string | undefined {
  const bytes = Buffer.from(text, 'base64url')
  try {
    const cipher = createDecipheriv(CIPHER, key, bytes.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES })
    cipher.setAuthTag(bytes.subarray(-TAG_BYTES))
    return Buffer.concat([cipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), cipher.final()]).toString()
  } catch {
    return undefined
  }
}
