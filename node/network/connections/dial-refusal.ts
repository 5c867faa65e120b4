import { isError } from '../../errors/is-error.ts'
import { RelayUnreachable } from '../nat/relay-unreachable.ts'
import { NoRoute } from '../routes/no-route.ts'
import { isWrongPeer } from '../security/wrong-peer.ts'

/** Whether a dial has failed for a definite reason, unlike a timeout: the port is closed or has another peer. */
export function isRefusal(error: unknown): boolean {
  if (!isError(error) || error instanceof RelayUnreachable || error instanceof NoRoute) return false
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(isRefusal)
  const { code } = error as { code?: unknown }
  return code === 'ECONNREFUSED' || isWrongPeer(error) || isRefusal(error.cause)
}
