import type { MeshFiles } from '../discovery/admission/mesh-files.ts'
import type { MeshSecrets } from '../node/network/security/mesh-secrets.ts'
import type { MeshSeeds } from '../features/joining/find-seeds.ts'
import { measureActor } from '../features/metrics/measure-actor.ts'
import type { RootConfig } from './root/root-config.ts'
import type { Extension } from '../nursery/runtime/feature.ts'
import type { Teardown } from '../nursery/runtime/teardown.ts'
import { loadDebugger } from '../features/debug/load-debugger.ts'

/** The state of a root before its libp2p node starts. */
interface ExtensionContext {
  readonly config: RootConfig
  readonly seeds: MeshSeeds
  /** Undefined in a private mesh. */
  readonly files: MeshFiles | undefined
  readonly secrets: MeshSecrets
  /** Runs if the root fails to start. For resources that an extension opens before its hooks run. */
  readonly rollback: Teardown
}

/** The optional parts, in the order in which their hooks run. Each imports its code only if it is enabled. */
const EXTENSIONS: readonly ((context: ExtensionContext) => Promise<Extension | false | undefined>)[] = [
  async ({ config, rollback }) =>
    config.metrics && (await import('../features/metrics/serve-metrics.ts')).metrics(config.metrics, rollback),
  async ({ config, files }) =>
    config.history && (await import('../features/history/history-extension.ts')).history(config.mesh, files),
  // This one looks for an OpenTelemetry SDK by itself, as it does in children.
  async () => ({ afterJoin: measureActor }),
  async ({ files }) => files && (await import('../features/network/named-mesh.ts')).namedMesh(files),
  async ({ seeds }) =>
    seeds.places.length > 0 && (await import('../features/network/seed-lookup.ts')).seedLookup(seeds.places),
  async ({ config, seeds, secrets }) =>
    config.relay && (await import('../features/network/relay.ts')).relay(config.relay, seeds, secrets),
  // Only Linux is known to keep a socket intact when its sender closes it before the receiver has it.
  async ({ config, secrets }) =>
    config.network.relays !== false &&
    process.platform === 'linux' &&
    (await import('../features/network/handoff.ts')).handoff(secrets),
  async ({ config, files }) =>
    config.isHostPeer && files && (await import('../features/network/shared-port.ts')).sharePort(files.rendezvous),
  async ({ config: { inherits }, files }) =>
    (inherits.port || inherits.profile) &&
    files &&
    (await import('../features/network/shared-port.ts')).useSharedPort(files.rendezvous, inherits),
  async ({ config }) => config.mdns && (await import('../features/network/mdns.ts')).mdns(),
  async ({ config }) => config.hosting && (await import('../features/hosting/feature.ts')).hosting(config.hosting),
  async ({ config, files }) =>
    config.gateway &&
    files &&
    (await import('../features/gateway/gateway-extension.ts')).gateway(config.gateway, files),
  async ({ config }) =>
    config.debug && { afterJoin: async (runtime) => await (await loadDebugger(runtime)).openTerminal() },
]

export async function openExtensions(context: ExtensionContext): Promise<Extension[]> {
  const enabled: Extension[] = []
  for (const open of EXTENSIONS) {
    const extension = await open(context)
    if (extension) enabled.push(extension)
  }
  return enabled
}
