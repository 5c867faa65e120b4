import { isError } from '../../errors/is-error.ts'
import { RelayUnreachable } from '../transports/relay-unreachable.ts'
import { isWrongPeer } from '../security/wrong-peer.ts'

/** A peer could be neither dialled nor reached through a relay. That is no sign of its death. */
export class NoRoute extends Error {
  override readonly name = 'NoRoute'
}

/** Whether a dial has failed for a definite reason, unlike a timeout: the port is closed or has another peer. */
export function isRefusal(error: unknown): boolean {
  if (!isError(error) || error instanceof RelayUnreachable || error instanceof NoRoute) return false
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(isRefusal)
  const { code } = error as { code?: unknown }
  return code === 'ECONNREFUSED' || isWrongPeer(error) || isRefusal(error.cause)
}
