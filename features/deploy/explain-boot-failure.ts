import { truncate } from '../../node/actor/safe-text.ts'
import { type BootFailed, GreenroomError } from '../../node/errors/errors.ts'
import { projectPath } from '../code/user-paths.ts'
import type { Release } from './deployment.ts'

/** Characters that a host reports of a deployment's error. @limit Internal */
export const MAX_PROBLEM_TEXT = 4_000

/** A stack does not leave its tree with an error, so the frames in the user's code go into the message. */
export function explainBootFailure(
  { message, cause }: BootFailed,
  { project }: Release,
  isBesideOld: boolean,
): GreenroomError {
  const stack = cause instanceof Error ? (cause.stack ?? '') : ''
  const folders = [project, projectPath(project)]
  // Node puts the place of a syntax error, with the line, before the message.
  const place = folders.some((folder) => stack.startsWith(folder)) ? stack.split(/\n+\w*Error\b/, 1) : []
  const isOwnFrame = (line: string): boolean =>
    line.startsWith('    at ') && folders.some((folder) => line.includes(folder))
  const lines = [message, ...place, ...stack.split('\n').filter(isOwnFrame)]
  const mayHoldPort = isBesideOld && message.includes('EADDRINUSE')
  const advice = mayHoldPort ? '\nthe old version still runs: if it holds that address, add --stop-first' : ''
  return new GreenroomError('DEPLOY_FAILED', truncate(lines.join('\n'), MAX_PROBLEM_TEXT) + advice)
}
