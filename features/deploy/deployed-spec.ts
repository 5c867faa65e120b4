import { pathToFileURL } from 'node:url'
import { actorSpec, nurserySettings } from '../../nursery/nursery-options.ts'
import type { ActorSpec } from '../../nursery/process/actor-spec.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import { shortVersion } from '../code/format/manifest.ts'
import { SET_UP_DEPLOYED } from './builtins.ts'
import type { Release } from './deployment.ts'

/**
 * The actor of a deployed file.
 *
 * @param file the module's path on this host
 * @param startMs how long its import may take, and then its set-up
 */
export function specOf(name: string, release: Release, file: string, startMs: number): ActorSpec {
  const { version, entry, groups, main, drainMs } = release
  const settings = nurserySettings({ bootTimeoutMs: startMs }, 0, undefined)
  const url = pathToFileURL(file).href
  return {
    ...actorSpec(name, { version: shortVersion(version), drainMs, stdio: 'prefix' }, settings, 'process'),
    // Without a namespace, the child serves all that the module exposes.
    modules: [{ url } as ExposedModule],
    setup: {
      builtin: SET_UP_DEPLOYED.id,
      functionId: main ?? entry,
      groups,
      args: [main],
      timeoutMs: startMs,
    },
  }
}
