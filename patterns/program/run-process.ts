import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { trackTask } from '../../node/scopes/open-tasks.ts'
import { withGivenStreams } from './given-streams.ts'
import type { ProcessOutput, RunProcessOptions } from './run-process-types.ts'

/**
 * Runs another program, without a shell. It returns or throws only when the program and its descendants have ended. A cancel
 * ends them, and so does the death of this process. A cancel point.
 *
 * A descendant that still holds the output when the program exits is waited for, with a warning after 5 seconds. If the
 * program has failed, the wait ends then. Any other descendant is ended, with a warning. So if the program starts a
 * daemon, redirect that with `>/dev/null 2>&1`, or the call lasts as long as the daemon.
 *
 * On macOS, a daemon is not ended: a descendant that has left the program's process group, and has lost its parent. On
 * Windows, only the program and the descendants that Node processes start are ended.
 *
 * @param command a path, or a name that is found in `PATH`
 * @param args passed as they are, with no quoting or expansion
 * @throws ProcessFailed if it cannot be started, or exits with a code other than 0 or by a signal
 * @throws LimitExceeded if an output that is not streamed passes 64 MiB
 * @throws the error of `input`, `stdout` or `stderr`, which ends the program
 * @example
 * ```ts
 * const { stdout } = await failAfter(10_000, () => runProcess('git', ['rev-parse', 'HEAD']))
 * ```
 */
export async function runProcess(
  command: string,
  args: readonly (string | number)[] = [],
  options: RunProcessOptions = {},
): Promise<ProcessOutput> {
  const run = async (): Promise<ProcessOutput> => {
    const { Program } = await import('./program.ts')
    return await new Program(command, args, options).run()
  }
  return await trackTask(currentScope(), 'a program of runProcess', async () => await withGivenStreams(options, run))
}
