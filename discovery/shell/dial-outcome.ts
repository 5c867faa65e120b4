import { isWrongPeer } from '../../node/network/security/wrong-peer.ts'
import type { DialOutcome } from '../core/state/input.ts'
import { isError } from '../../node/errors/is-error.ts'
import { isRefusal } from '../../node/network/connections/dial-refusal.ts'
import { isForeignPeer } from './foreign-peer.ts'

/** Classifies a failed dial. @param isChecking whether the port has refused, and relays are still being asked */
export function outcomeOf(error: unknown, isChecking = false): Exclude<DialOutcome, 'reached'> {
  if (isRefusal(error)) return 'refused'
  return isChecking ? 'undecided' : 'failed'
}

/** Whether the handshake failed, perhaps over a different secret. libp2p keeps only the original error's message. */
export function isSecretRefused(error: unknown): boolean {
  if (error instanceof AggregateError && error.errors.some(isSecretRefused)) return true
  if (!isError(error) || isWrongPeer(error) || isForeignPeer(error)) return false
  return error.name === 'EncryptionFailedError' || isSecretRefused(error.cause)
}

/** Whether a dial reached a peer that has the mesh secret and another identity. */
export function isOtherMember(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(isOtherMember)
  return isError(error) && (isWrongPeer(error) || isOtherMember(error.cause))
}
