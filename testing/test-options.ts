import { InvalidArgument } from '../node/errors/errors.ts'
import { isInvitation } from '../node/input/find-invitation.ts'
import * as option from '../node/input/option-types.ts'
import { type Checked, type OptionTypes, readOptions } from '../node/input/read-options.ts'
import { type GatewaySettings, gatewayType } from '../features/gateway/feature.ts'
import { MESH_OPTIONS, type MeshOptions } from '../startup/root/mesh-options.ts'
import { loadRootConfig, type RootConfig } from '../startup/root/root-config.ts'
import { type AnyArguments, SETUP_OPTIONS, type SetupOptions } from '../nursery/process/setup-options.ts'
import { copyValue } from '../rpc/codec/codec.ts'

const NO_NETWORK = 'its roots connect in memory. Leave it out, or test the network with run() or joinMesh()'
const NO_DEBUGGER = "its actors share the test's thread. Use Node's --inspect"

/** The options of `joinMesh` that have no meaning in one process, with the reason and the cure. */
const REFUSED = {
  name: "its own root is named 'test'. Give the name of another root as the first argument of startActor",
  listen: NO_NETWORK,
  announce: NO_NETWORK,
  relay: NO_NETWORK,
  portMapping: NO_NETWORK,
  mdns: NO_NETWORK,
  debug: NO_DEBUGGER,
  allowDebug: NO_DEBUGGER,
} as const

/**
 * The options of `joinMesh`, except those for the network and the debugger.
 *
 * - An address in `gateway` or `metrics` opens a real port. `gateway: true` does not.
 * - `logLevel` and `preload` apply to the whole process. Disposing of the mesh restores the log level.
 * - Options for the network or the debugger are refused, because there is no network and only one thread.
 */
export interface TestMeshOptions extends Omit<MeshOptions, keyof typeof REFUSED | 'join' | 'gateway'> {
  /**
   * The name of the mesh. Gateways, grants, invitations, bans, kept identities and declared electors need one. Give it
   * to `openTestMesh`. It never meets a real mesh or another test mesh of that name. Default: a private mesh.
   *
   * With `mesh` or `history`, each root runs on a simulated machine. That machine's files are in a temporary folder,
   * which is removed with the mesh. Your real meshes and `GREENROOM_MESH` are not visible there. Roots with the same
   * name, or with the same option `machine`, share a machine. So a root that you start again finds its kept identity,
   * its grants and its history.
   *
   * Call `invite`, `issueGrant`, `readHistory` and `observeMesh` inside `act`, because the acting root decides which
   * machine's files they use. Outside `act`, they use your real machine's files. The exception is
   * `observeMesh({ join })` with a guest's invitation, which works anywhere in the process.
   */
  readonly mesh?: string
  /** `true` accepts guests in this process. Addresses open real ports, as for `joinMesh`. Default none. */
  readonly gateway?: boolean | NonNullable<MeshOptions['gateway']>
  /** Lets `runChaos` inject faults into this root and its descendants; default true. */
  readonly allowChaos?: boolean
  /** Where entities are kept. Default: `memory:`, which is one store for the whole test mesh and ends with it. */
  readonly store?: string
  /** Roots on one simulated machine share its files, such as grants and the history. Default: the root's name. */
  readonly machine?: string
  /**
   * Makes each run of a workflow replay after each wait, as it does in production after a long one. After about 100 waits,
   * or fewer with thousands of children or signals, a run replays ever more rarely. Give it to `openTestMesh`. Default: true.
   */
  readonly replay?: boolean
}

/** The options of a root that a test starts. It takes a `setup` as a nursery's actor does. */
export interface TestActorOptions<Args extends unknown[] = AnyArguments> extends TestMeshOptions, SetupOptions<Args> {
  /** An invitation from `invite`, for a member or a guest. Default: the root is a member without one. */
  readonly join?: string
}

const TEST_OPTIONS: OptionTypes<TestActorOptions> = {
  ...(Object.fromEntries(
    Object.entries(MESH_OPTIONS).filter(([name]) => !Object.hasOwn(REFUSED, name)),
  ) as typeof MESH_OPTIONS),
  join: (value) => {
    if (typeof value === 'string' && isInvitation(value)) return value
    throw new InvalidArgument('join takes only an invitation in a test mesh, whose roots find each other: leave it out')
  },
  gateway: (value, path) => (typeof value === 'boolean' ? value : gatewayType(value, path)),
  machine: option.string(),
  replay: option.boolean,
  ...SETUP_OPTIONS,
}

/** @throws InvalidArgument */
export function readTestOptions(
  taker: 'openTestMesh' | 'startActor',
  options: TestActorOptions,
): Checked<TestActorOptions> {
  for (const [name, why] of Object.entries(REFUSED))
    if (Object.hasOwn(options ?? {}, name)) throw new InvalidArgument(`a test mesh cannot take '${name}': ${why}`)
  const read = readOptions(taker, options, TEST_OPTIONS)
  if (taker === 'openTestMesh' && read.join !== undefined)
    throw new InvalidArgument("a test mesh cannot join another mesh: give 'join' to startActor")
  if (taker === 'openTestMesh' && read.setup !== undefined)
    throw new InvalidArgument("the test's own actor has no set-up: give 'setup' to startActor")
  if (taker === 'startActor' && read.replay !== undefined)
    throw new InvalidArgument("'replay' applies to the whole mesh: give it to openTestMesh")
  return read
}

/**
 * Resolves the options of a test root as `joinMesh` does.
 *
 * @param gatewayAddress what `gateway: true` stands for
 * @throws InvalidArgument when options conflict
 */
export async function loadTestConfig(
  name: string,
  { gateway, machine: _machine, replay: _replay, setup, ...options }: Checked<TestActorOptions>,
  gatewayAddress: string,
): Promise<RootConfig> {
  if (options.join !== undefined && options.mesh === undefined)
    throw new InvalidArgument("an invitation needs a named mesh: give openTestMesh() a 'mesh'")
  const given: Checked<MeshOptions> = {
    ...options,
    name,
    ...(setup && { groups: [] }),
    statespace: copyValue(options.statespace ?? {}, 'statespace'),
    startMethod: options.startMethod ?? 'thread',
    allowChaos: options.allowChaos ?? true,
    // The option takes only real addresses. This one passes its checks, and is replaced below.
    ...(gateway && { gateway: gateway === true ? '127.0.0.1:0' : gateway }),
  }
  const config = await loadRootConfig(given, false, 'openTestMesh()')
  const inMemory: GatewaySettings = gateway === true ? { gateway: { listen: [gatewayAddress] } } : {}
  // A root that has died never returns, and the others then know that its seat is gone.
  const seat = config.seat === 'machine' ? 'memory' : config.seat
  return { ...config, seat, features: { ...config.features, ...inMemory } }
}
