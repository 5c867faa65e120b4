import { CommandError, EXIT } from '../kit/command-error.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { type MeshCommandOptions, withMesh } from '../kit/mesh/with-mesh.ts'
import type { Output } from '../kit/output/output.ts'
import { type Hosts, readHosts } from '../../deploy/rollout/hosts.ts'
import { RolloutError } from '../../deploy/rollout/rollout-error.ts'
import { withoutErrorDump } from './without-error-dump.ts'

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
