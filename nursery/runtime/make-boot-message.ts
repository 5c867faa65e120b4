import { encode } from '../../rpc/codec/codec.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import { linkRuleOf } from '../../features/chaos/chaos-builtins.ts'
import { type GrantPolicy, hostedState } from '../../features/grants/grant-state.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import type { BootMessage } from '../process/boot-message.ts'

/** The settings of one child. The rest of its boot message comes from the parent. */
export type BootRequest = Pick<
  BootMessage,
  'name' | 'modules' | 'metadata' | 'hasSetup' | 'logLevel' | 'graceMs' | 'drainMs' | 'limits'
> & {
  readonly statespace: Record<string, unknown>
  /** The policy of a hosted actor's owner. */
  readonly grants?: GrantPolicy | undefined
} & Partial<
    Pick<BootMessage, 'treeKey' | 'stacks' | 'startMethod' | 'warmActors' | 'owner' | 'trace' | 'debug' | 'answer'>
  >

export function makeBootMessage(runtime: ActorRuntime, request: BootRequest): BootMessage {
  const { self, host, root, relay, options: own, discovery } = runtime
  const { name, modules, statespace, metadata, logLevel, graceMs, limits } = request
  return {
    type: 'boot',
    name,
    mesh: own.mesh,
    secrets: own.secrets.valid(),
    banned: runtime.banned,
    treeKey: request.treeKey ?? own.treeKey,
    parent: { ...self, addresses: host.nearby() },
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
    profile: own.profile,
    quorum: own.quorum,
    stacks: request.stacks ?? own.stacks,
    startMethod: request.startMethod ?? own.startMethod,
    warmActors: request.warmActors ?? own.warmActors,
    limits,
    preload: own.preload ?? [],
    debug: request.debug,
    allowDebug: own.allowDebug,
    isHosted: request.owner !== undefined || own.isHosted,
    allowChaos: own.allowChaos,
    guest: own.guest,
    grantState: request.owner === undefined ? runtime.grants.state : hostedState(runtime.grants.state, request.grants),
    linkRule: linkRuleOf(runtime),
    history: runtime.history?.directory,
    trace: request.trace,
    answer: request.answer,
  }
}
