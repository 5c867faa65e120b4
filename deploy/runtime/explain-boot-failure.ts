import { truncate } from '../../node/actor/safe-text.ts'
import { BootFailed, describeCauses, describeDeath } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import { partsOf } from '../../node/scopes/cancellation-errors.ts'
import { projectPath } from '../../features/code/user-paths.ts'
import { bootTimeoutOf } from '../../nursery/process/boot-timeout.ts'

/** Characters that a host reports of a deployment's error. @limit Internal */
export const MAX_PROBLEM_TEXT = 4_000
/** The share of them that is kept for the places in the project. */
const MAX_PLACES_TEXT = 1_500

/**
 * Says why a deployment failed to start or has died, in at most {@link MAX_PROBLEM_TEXT} characters. A stack does not
 * leave its tree with an error, so the frames in the user's code follow the reason, one on each line.
 *
 * @param project the file URL of the project's folder, on the machine that deployed it
 */
export function describeFailure(error: unknown, name: string, project: string): string {
  const folders = [project, projectPath(project)]
  const places = new Set(stacksOf(error).flatMap((stack) => placesIn(stack, folders)))
  const below = truncate([...places].map((place) => `\n${place}`).join(''), MAX_PLACES_TEXT)
  return truncate(reasonOf(error, name), MAX_PROBLEM_TEXT - below.length) + below
}

function reasonOf(error: unknown, name: string): string {
  if (!(error instanceof BootFailed)) return describeDeath(error, name) + describeCauses(error)
  const timeout = bootTimeoutOf(error)
  if (timeout === undefined) return error.message + describeCauses(error)
  // The nursery's own message knows nothing of the flag that sets its timeouts.
  const how =
    timeout.phase === 'import'
      ? `its import took more than ${timeout.ms} ms (--start-timeout)`
      : 'its event loop was still blocked at the end of --start-timeout'
  return new BootFailed(name, how).message
}

/** The stacks of an error, its causes and the errors that it aggregates, innermost first. */
function stacksOf(error: unknown): string[] {
  // A Set iterates over later additions too, and stops cycles.
  const errors = new Set([error].filter(isError))
  for (const outer of errors) {
    for (const inner of [outer.cause, ...partsOf(outer)].filter(isError)) errors.add(inner)
  }
  return [...errors].map(({ stack = '' }) => stack).reverse()
}

function placesIn(stack: string, folders: readonly string[]): string[] {
  // Node puts the place of a syntax error, with the line, before the message.
  const excerpt = folders.some((folder) => stack.startsWith(folder)) ? stack.split(/\n+\w*Error\b/, 1) : []
  const frames = stack.split('\n').filter((line) => folders.some((folder) => isOwnFrame(line, folder)))
  return [...excerpt, ...frames]
}

function isOwnFrame(line: string, folder: string): boolean {
  const [, path] = line.split(folder)
  return line.startsWith('    at ') && path !== undefined && !path.split(/[/\\]/).includes('node_modules')
}
