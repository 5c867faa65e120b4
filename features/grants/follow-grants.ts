import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { Client } from '../../rpc/open-client.ts'
import { usesGrants } from './grant-folders.ts'

/** Nobody can call an observer, so it reads the files this often. */
const POLL_MS = 2_000

/** Shows an observer's grants, also those that arrive later, until the client closes. */
export async function followGrants(mesh: string, files: MeshFiles, { network, rpc, scope }: Client): Promise<void> {
  let show: (() => Promise<void>) | undefined
  const poll = async (): Promise<void> => {
    if (!usesGrants(files)) return
    show ??= await (await import('./observer-grants.ts')).observerGrants(mesh, files, rpc, network.peerId)
    await show()
  }
  await poll()
  const logFailure = (error: unknown): void =>
    areaLog('nursery').debug(`could not read the grants: ${describeError(error)}`)
  const timer = setInterval(() => void poll().catch(logFailure), POLL_MS).unref()
  scope.onCancel(() => clearInterval(timer))
}
