import { CommandError, EXIT } from '../kit/command-error.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { type MeshCommandOptions, withMesh } from '../kit/mesh/with-mesh.ts'
import type { Output } from '../kit/output/output.ts'
import { type Hosts, readHosts } from '../../deploy/rollout/hosts.ts'
import { RolloutError } from '../../deploy/rollout/rollout-error.ts'

/** How Node prints an uncaught refusal of stored runs or states: the class and message, the stack, and the code. */
const TRIAL_REFUSAL =
  /\n +GreenroomError(?: \[\w+\])?: ((?:(?!\n +GreenroomError).)+?)(?:\n {6}at [^\n]*)*\n +code: '(?:RUNS_DO_NOT_FIT|FIELDS_FAILED)'.*?\n {2}\}/s

/** Like {@link withMesh}, but it first asks the hosts what they run. It gives a rollout's error its exit code. */
export async function withHosts(
  options: MeshCommandOptions,
  body: (hosts: Hosts, meshView: MeshView, output: Output) => Promise<number | void>,
): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    try {
      return await body(await readHosts(meshView), meshView, output)
    } catch (error) {
      if (!(error instanceof RolloutError)) throw error
      const { code, message, host } = error
      throw new CommandError(code, code === 'BAD_OPTION' ? EXIT.usage : EXIT.failed, withoutErrorDump(message), {
        host,
      })
    }
  })
}

/**
 * Leaves only the message if a deployed folder has refused the stored runs or states. It does so by an uncaught error, and its host
 * knows only its last output, which is indented below the failure.
 */
function withoutErrorDump(failure: string): string {
  const dump = TRIAL_REFUSAL.exec(failure)
  if (dump === null) return failure
  const [reason] = failure.split('\n  ', 1)
  return `${reason}\n  ${dump[1]}${failure.slice(dump.index + dump[0].length)}`
}
