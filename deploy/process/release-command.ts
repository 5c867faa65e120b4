import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { RELEASE_COMMAND_MS } from '../records/deployment.ts'
import { commandEnvironment } from './instance-environment.ts'
import type { ReleaseContext } from './release-context.ts'
import { ScriptProcess } from './script-process.ts'

/** Helpers that hold the output of a release command are ended this long after its exit. @limit Internal */
// Not the whole hour, because a script such as `sql-proxy & migrate` relies on their end.
const RELEASE_HELPERS_MS = 60_000

/**
 * Runs the script of `--release-command`, in the working copy of a release that has yet to start.
 *
 * @param caller its cancel ends the script
 * @param onLines gets its output, in which the variables' values are hidden
 * @throws GreenroomError `DEPLOY_FAILED`, Cancelled
 */
export async function runReleaseCommand(
  context: ReleaseContext,
  caller: CancelScope,
  onLines: (lines: readonly string[]) => void,
): Promise<void> {
  const { start, settings } = context.release
  if (start?.release === undefined) return
  const warn = (text: string): void => {
    const line = `warning: the release command ${text}`
    context.output.writeError(line)
    onLines([line])
  }
  const helpers = { waitMs: RELEASE_HELPERS_MS, warn }
  const script = new ScriptProcess(context, start.release, commandEnvironment(context), { onLines, helpers })
  let how: string | undefined
  try {
    how = await waitAtMost(RELEASE_COMMAND_MS, script.ended, { scopes: [caller] })
  } finally {
    if (how === undefined) {
      await script.stop('all')
      context.output.writeError('the release command was cut off, so check what it has done so far')
    }
  }
  if (how !== undefined && script.child.exitCode === 0) return
  const why = how ?? `it has not ended within ${RELEASE_COMMAND_MS} ms`
  const failure = `the release command '${settings?.releaseCommand}' has failed, so no instance was changed: ${why}`
  throw new GreenroomError('DEPLOY_FAILED', failure)
}
