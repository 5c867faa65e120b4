// A host that drains refuses changes. Commands must tell that from a release that fails, which has the same code.
import { GreenroomError } from '../../node/errors/errors.ts'

/** The last release sends and reads only these words, and no `reason`. Do not reword them. */
const LEAVING = 'it is leaving the mesh'

export function leavingError(): GreenroomError {
  return Object.assign(new GreenroomError('DEPLOY_FAILED', LEAVING), { reason: 'leaving' })
}

/** Whether a host's error says that the release did not start. A refusal, a full disk or a lost host does not. */
export function isFailedStart(error: unknown): boolean {
  const { code, reason, message } = (error ?? {}) as { code?: unknown; reason?: unknown; message?: unknown }
  const isLeaving = reason === undefined ? message === LEAVING : reason === 'leaving'
  return code === 'DEPLOY_FAILED' && !isLeaving
}
