import { pathToFileURL } from 'node:url'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { actorSpec, nurserySettings } from '../../nursery/nursery-options.ts'
import type { ActorSpec } from '../../nursery/process/actor-spec.ts'
import type { BootModule } from '../../nursery/process/boot-message.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { type DeployedStart, SET_UP_DEPLOYED } from '../builtins.ts'
import type { Release } from '../records/deployment.ts'

/** The actor times its own set-up. Its root waits this much longer, in case it is blocked. @limit Internal */
const BLOCKED_START_MS = 2_000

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
  const module: BootModule = { url, namespace: undefined, servesExports: true }
  return {
    ...actorSpec(name, { version: shortVersion(version), drainMs, stdio: 'prefix' }, settings, 'process'),
    modules: [module as ExposedModule],
    setup: {
      builtin: SET_UP_DEPLOYED.id,
      functionId: main ?? entry,
      groups,
      args: [{ url, main, startMs } satisfies DeployedStart],
      timeoutMs: Math.min(MAX_TIMEOUT_MS, startMs + BLOCKED_START_MS),
    },
  }
}
