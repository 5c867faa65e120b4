import { isWrongPeer } from '../../node/network/security/wrong-peer.ts'
import type { DialOutcome } from '../core/state/input.ts'
import { isError } from '../../node/errors/is-error.ts'

/** What a failed dial says: `refused`, unlike a timeout, is a certain no, since nobody listens there or somebody else does. */
export function outcomeOf(error: unknown): Exclude<DialOutcome, 'reached'> {
  return isRefusal(error) ? 'refused' : 'failed'
}

function isRefusal(error: unknown): boolean {
  if (!isError(error)) return false
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(isRefusal)
  const { code } = error as { code?: unknown }
  return code === 'ECONNREFUSED' || isWrongPeer(error) || isRefusal(error.cause)
}

/** Whether somebody answered who may have another secret: libp2p keeps of such an error its message alone. */
export function isSecretRefused(error: unknown): boolean {
  if (error instanceof AggregateError && error.errors.some(isSecretRefused)) return true
  if (!isError(error) || isWrongPeer(error)) return false
  return error.name === 'EncryptionFailedError' || isSecretRefused(error.cause)
}
