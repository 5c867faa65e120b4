import { GreenroomError } from '../../../node/errors/errors.ts'

/** An upload that makes no progress for this long fails on both ends. Its total time has no limit. @limit Internal */
export const UPLOAD_STALL_MS = 60_000

export function stalled(what: string): GreenroomError {
  return new GreenroomError('CODE_STALLED', `${what}: check the network and the host's disk, and try again`)
}
