import { checkArbiterOptions, mayVote } from '../../discovery/arbiter/arbiter-options.ts'
import { checkMetadata } from '../../discovery/records/metadata.ts'
import type { VoteFileOptions } from '../../discovery/shell/vote-file.ts'
import { setLogLevel } from '../../node/actor/log.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isExternalAddress } from '../../node/network/connections/multiaddrs.ts'
import type { Checked } from '../../node/input/read-options.ts'
import { guestInvitationOf, type JoinTarget, readJoinTarget } from '../../discovery/admission/join-target.ts'
import type { TreeSettings } from '../../nursery/process/boot-message.ts'
import { WARM_ACTORS } from '../../nursery/process/warm-pool.ts'
import type { NetworkSettings, privateMesh, RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import type { MeshOptions } from './mesh-options.ts'
import { onlyAGuest } from '../../discovery/admission/stored-mesh.ts'
import type { Feature, HostDefaults, RootFacts } from '../../nursery/runtime/feature.ts'
import { FEATURES, type FeatureSettings } from '../features.ts'

/** The settings of a root: checked, with defaults and environment variables filled in. See {@link MeshOptions}. */
export interface RootConfig extends JoinTarget {
  readonly actor: TreeSettings &
    Pick<
      RuntimeOptions,
      'name' | 'modules' | 'statespace' | 'metadata' | 'hasSetup' | 'drainMs' | 'sharesProcess' | 'carriers'
    >
  /** The settings of all features. */
  readonly features: FeatureSettings
  /** The private mesh to join if there is no `mesh`; default a new one. */
  readonly privateMesh?: ReturnType<typeof privateMesh> | undefined
  /** Without `listen`, the libp2p node picks free local addresses. */
  readonly network: NetworkSettings & { readonly listen: readonly string[] | undefined }
  readonly keepsIdentity: boolean
  /** Names the things that this root cannot share with its previous version, and waits for. */
  readonly locks: readonly string[]
  /** Where this root's votes are stored: with its `machine`'s, in `memory`, or in a declared elector's file. */
  readonly seat: 'machine' | 'memory' | VoteFileOptions | undefined
  readonly resetAfterMs: number | undefined
}

/** Options that offer something to the mesh, which cannot reach a guest. */
const MEMBER_OPTIONS = ['listen', 'announce', 'relay', 'identity', 'arbiter'] as const

/**
 * Resolves the options of a root. It opens nothing, so a mistake founds no mesh and uses up no invitation.
 *
 * `logLevel` and `preload` take effect first, because a preloaded module may set environment variables.
 *
 * @param given each already checked by {@link MESH_OPTIONS}
 * @param taker the function that takes the option `mesh`, for messages
 * @throws InvalidArgument when options conflict
 */
export async function loadRootConfig(
  given: Checked<MeshOptions>,
  isResident = false,
  taker = 'run() or joinMesh()',
): Promise<RootConfig> {
  for (const feature of FEATURES) {
    const waiting = feature.beforeConfigure?.()
    if (waiting !== undefined) await waiting
  }
  const options = withHostDefaults(given)
  const {
    name = 'root',
    modules = [],
    statespace = {},
    profile = 'loopback',
    stacks = 'tree',
    startMethod = 'process',
    warmActors = WARM_ACTORS,
    preload = [],
    identity = 'fresh',
    arbiter = {},
  } = options
  if (options.logLevel !== undefined) setLogLevel(options.logLevel)
  for (const url of preload) await import(url)

  const target = readJoinTarget(options.mesh, options.join, taker)
  const guest = await guestInvitationOf(target)
  // A guest's own tree is a private mesh.
  const { mesh, join } = guest === undefined ? target : { mesh: undefined, join: [] }
  const root: RootFacts = {
    isResident,
    hasRecordingHost: hostDefaults(given.mesh)?.history === true,
    refuseInGuest(option) {
      if (guest !== undefined) throw onlyAGuest(target.mesh!, `the option '${option}'`)
    },
    requireNamedMesh(option, needs) {
      if (mesh === undefined)
        throw new InvalidArgument(`${needs} a named mesh: give ${taker} a 'mesh' as well as '${option}'`)
    },
  }
  for (const option of MEMBER_OPTIONS)
    if (options[option] && options[option] !== 'fresh' && options[option] !== 'off') root.refuseInGuest(option)
  if (mesh === undefined && identity === 'kept')
    throw new InvalidArgument(`a kept identity is stored in a named mesh: give ${taker} a 'mesh' as well`)
  const { quorum, resetAfterMs } = await checkArbiterOptions(arbiter, mesh, taker)
  const metadata = checkMetadata(options)
  return {
    mesh,
    join,
    actor: {
      name,
      modules,
      statespace,
      metadata,
      profile,
      stacks,
      startMethod,
      warmActors,
      preload: [...preload],
      quorum,
      drainMs: options.drainMs,
    },
    network: resolveNetwork(options),
    features: Object.assign(
      { guest },
      ...FEATURES.map((feature) => configure(feature, options, root)),
    ) as FeatureSettings,
    keepsIdentity: identity === 'kept',
    locks: isResident ? [] : locksOf(options, mayVote(quorum, name)),
    seat: seatOf(mesh, name, quorum, arbiter.stateDir),
    resetAfterMs,
  }
}

function seatOf(
  mesh: string | undefined,
  name: string,
  quorum: RootConfig['actor']['quorum'],
  stateDir?: string,
): RootConfig['seat'] {
  if (mesh === undefined) return 'memory'
  if (quorum === undefined) return 'machine'
  return mayVote(quorum, name) ? { mesh, name, quorum, stateDir } : undefined
}

/** In a deployed folder, the host supplies the options that the program leaves out, and adds those of `--group`. */
function withHostDefaults(options: Checked<MeshOptions>): Checked<MeshOptions> {
  const defaults = hostDefaults(options.mesh)
  if (defaults === undefined) return options
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
  return { ...defaults, ...given, groups: [...new Set([...defaults.groups, ...(options.groups ?? [])])] }
}

function hostDefaults(mesh: string | undefined): HostDefaults | undefined {
  return FEATURES.map((feature) => feature.hostDefaults?.(mesh)).find((defaults) => defaults !== undefined)
}

function locksOf({ identity, gateway, allowCode }: MeshOptions, isElector: boolean): string[] {
  const locks: string[] = []
  if (identity === 'kept') locks.push('kept identity')
  if (isElector) locks.push('votes')
  if (gateway !== undefined) locks.push('gateway')
  if (allowCode) locks.push('code cache')
  return locks
}

function configure(feature: Feature, options: MeshOptions, root: RootFacts): object {
  if (feature.configure !== undefined) return feature.configure(options, root)
  return Object.fromEntries(Object.entries(options).filter(([name]) => Object.hasOwn(feature.options ?? {}, name)))
}

function resolveNetwork(options: MeshOptions): RootConfig['network'] {
  const { listen, announce = [], relay, portMapping = false } = options
  const isOpen = listen?.some(isExternalAddress) ?? false
  if (relay === 'offer' && !isOpen) throw needsOpenPort("relay: 'offer'")
  if (portMapping !== false && !isOpen) throw needsOpenPort('portMapping')
  // A root behind a proxy on its own machine listens on loopback, yet other hosts call its children.
  const isProxied = listen !== undefined && announce.some(isExternalAddress)
  // A root that other machines can reach always relays for the actors of its own machine.
  return { listen, announce, portMapping, relays: relay === 'offer' ? 'members' : isOpen || isProxied }
}

function needsOpenPort(feature: string): InvalidArgument {
  return new InvalidArgument(
    `${feature} needs a 'listen' address beyond the loopback interface, such as listen: ['0.0.0.0:4001']`,
  )
}
