import { encode } from '../../rpc/codec/codec.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import { type BootMessage, type OwnerSettings, treeSettingsOf } from '../process/boot-message.ts'
import { fromFeatures } from './feature.ts'

/** The settings of one child. The rest of its boot message comes from the parent. */
export type BootRequest = Pick<
  BootMessage,
  'name' | 'modules' | 'metadata' | 'hasSetup' | 'logLevel' | 'graceMs' | 'drainMs' | 'limits'
> & {
  readonly statespace: Record<string, unknown>
} & Partial<OwnerSettings & Pick<BootMessage, 'treeKey' | 'owner' | 'trace' | 'answer'>>

/** The features' settings for a new child. @param order the checked order, if another actor places the child here */
export function inheritedSettings(runtime: ActorRuntime, order?: object): object {
  return fromFeatures(runtime, (feature) => feature.inherit?.(runtime.options, runtime, order))
}

export function makeBootMessage(runtime: ActorRuntime, request: BootRequest, settings: object): BootMessage {
  const { self, network, root, relay, options: own, discovery } = runtime
  const { name, modules, statespace, metadata, logLevel, graceMs, limits } = request
  return {
    ...settings,
    ...treeSettingsOf(own, request),
    type: 'boot',
    name,
    mesh: own.mesh,
    secrets: own.secrets.valid(),
    banned: runtime.banned,
    treeKey: request.treeKey ?? own.treeKey,
    parent: { ...self, addresses: network.nearby() },
    owner: request.owner,
    parentInc: discovery.inc,
    root,
    relay,
    depth: own.depth + 1,
    graceMs,
    drainMs: request.drainMs,
    modules,
    // Copied, because a thread would be sent all of the encoder's memory.
    statespace: new Uint8Array(encode(transferable(statespace, 'statespace'))),
    metadata,
    hasSetup: request.hasSetup,
    logLevel,
    limits,
    isHosted: request.owner !== undefined || own.isHosted,
    trace: request.trace,
    answer: request.answer,
  }
}
