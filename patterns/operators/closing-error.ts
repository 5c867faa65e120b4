import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'

/** Whether a source's error only says that it was stopped: by the scope's cancel, or as a destroyed Node stream. */
export function isClosingError(error: unknown, scope: CancelScope): boolean {
  const code = (error as { code?: unknown } | null | undefined)?.code
  return code === 'ERR_STREAM_PREMATURE_CLOSE' || isCancellationError(error, scope.reason)
}
