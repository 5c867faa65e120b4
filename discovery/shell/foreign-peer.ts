import { isError } from '../../node/errors/is-error.ts'
import { NOISE_PROTOCOL } from '../../node/network/security/secret-noise.ts'

/** What {@link isForeignPeer} means, for a user. */
export const FOREIGN_PEER =
  "a libp2p peer answers there, but it is not greenroom and lacks greenroom's handshake: give the address of a greenroom root"

/**
 * Whether a dial reached a libp2p peer that does not offer our handshake. libp2p keeps only the message of an error in
 * a handshake, and only this one names our protocol.
 */
export function isForeignPeer(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(isForeignPeer)
  if (!isError(error)) return false
  return (
    (error.name === 'EncryptionFailedError' && error.message.includes(NOISE_PROTOCOL)) || isForeignPeer(error.cause)
  )
}
