import { join } from 'node:path'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { showBytes } from '../../node/actor/show-bytes.ts'
import { areaLog } from '../../node/actor/log.ts'
import { openPrivateDirectory } from '../../node/files/private-files.ts'
import type { FeatureHooks, StartingActor } from '../../nursery/runtime/feature.ts'
import { requesterOf, showRequester } from '../../nursery/runtime/requester.ts'
import { CODE_GROUP, codeHosts } from './code-host.ts'
import { meshDataFolder } from './copies/copy-spec.ts'
import { shortVersion } from './format/manifest.ts'
import { CodeStore } from './cache/code-store.ts'
import { CodeReceiver } from './transfer/receiver.ts'

/** Opens the store of a root with `allowCode`. @param directory its hosting directory */
export async function acceptCode(
  cacheMb: number,
  directory: string,
  { options, teardown }: StartingActor,
): Promise<FeatureHooks> {
  const folder = join(await openPrivateDirectory(meshPaths(options.mesh).kept), 'code')
  const dataFolder = meshDataFolder(options.mesh)
  const store = await CodeStore.open({ folder, maxBytes: cacheMb * 2 ** 20, directory, dataFolder })
  teardown.add(async () => await store.close())
  return {
    beforeAnnounce: (_network, metadata) => void metadata.join(CODE_GROUP),
    attach(runtime) {
      const receiver = new CodeReceiver(store, ({ peer, version, files, bytes }) => {
        const sender = requesterOf(runtime.discovery, peer, 'a command')
        const what = shortVersion(version)
        areaLog('nursery').info(`received version ${what} from ${showRequester(sender)}: ${showBytes(bytes)}`)
        const by = { name: sender.name, id: peer }
        runtime.history?.record({ type: 'code', by, what, data: { version, files, bytes } })
      })
      codeHosts.set(runtime, { store, receiver })
    },
  }
}
