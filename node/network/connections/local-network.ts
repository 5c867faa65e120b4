import { isError } from '../../errors/is-error.ts'

/** A sentence to append if macOS may have blocked a dial, and otherwise ''. It blocks the LAN with EHOSTUNREACH. */
export function localNetworkAdvice(error: unknown): string {
  return process.platform === 'darwin' && isHostUnreachable(error)
    ? '. macOS may be blocking the LAN: allow the app that started this program under System Settings > Privacy & Security > Local Network, or start it in Terminal without tmux or launchd'
    : ''
}

function isHostUnreachable(error: unknown): boolean {
  if (!isError(error)) return false
  if (error instanceof AggregateError) return error.errors.some(isHostUnreachable)
  return (error as NodeJS.ErrnoException).code === 'EHOSTUNREACH' || isHostUnreachable(error.cause)
}
