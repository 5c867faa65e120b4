// A host that drains refuses changes. Commands must tell that from a release that fails, which has the same code.
import { GreenroomError } from '../../node/errors/errors.ts'

/** Released hosts send these words, and released commands read them. Do not reword them. */
const LEAVING = 'it is leaving the mesh'

export function leavingError(): GreenroomError {
  return new GreenroomError('DEPLOY_FAILED', LEAVING)
}

/** Whether a host's error says that the release did not start. A refusal, a full disk or a lost host does not. */
export function isFailedStart(error: unknown): boolean {
  const { code, message } = (error ?? {}) as { code?: unknown; message?: unknown }
  return code === 'DEPLOY_FAILED' && message !== LEAVING
}
