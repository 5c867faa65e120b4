import { createHmac, timingSafeEqual } from 'node:crypto'
import { deriveFrom } from '../../node/network/security/mesh-secrets.ts'

/** Bytes of a {@link proofOf proof}. */
export const PROOF_BYTES = 16

/** Proves to other holders of the secret that this peer id knows it too. */
export function proofOf(secret: Uint8Array, peerId: string): Uint8Array {
  const key = deriveFrom(secret, 'greenroom/members/1')
  return new Uint8Array(createHmac('sha256', key).update(peerId).digest().subarray(0, PROOF_BYTES))
}

export function proves(proof: Uint8Array | undefined, secret: Uint8Array, peerId: string): boolean {
  return proof !== undefined && timingSafeEqual(proofOf(secret, peerId), proof)
}

const secretIds = new WeakMap<Uint8Array, string>()

/** A fingerprint that does not reveal the secret. It is cached, because a mount is compared each second. */
export function secretIdOf(secret: Uint8Array): string {
  const derive = (): string => Buffer.from(deriveFrom(secret, 'greenroom/secret-id/1').subarray(0, 16)).toString('hex')
  return secretIds.getOrInsertComputed(secret, derive)
}
