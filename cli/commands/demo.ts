import { guestInvitationOf, readJoinTarget } from '../../discovery/admission/join-target.ts'
import type { ArbiterOptions } from '../../index.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { readEnv } from '../../node/input/environment.ts'
import { MAX_ASKED_AT_ONCE } from '../../nursery/inspect/ask-all.ts'
import { readDashboardAddress } from '../dashboard/read-address.ts'
import type { InspectOptions } from '../declare/inspect.ts'
import { checkHost, isMachine } from '../demo/check-host.ts'
import { withLocalShop } from '../demo/local-shop.ts'
import { playOnHosts } from '../demo/play-on-hosts.ts'
import { type ShowOptions, showDashboard } from '../demo/show-dashboard.ts'
import { CommandError } from '../kit/command-error.ts'
import { chooseMesh, type MeshChoice } from '../kit/mesh/choose-mesh.ts'
import { type MeshView, openMeshView } from '../kit/mesh/mesh-view.ts'
import { openOutput, type Output } from '../kit/output/output.ts'

/** A mesh in which some host can run the shop. */
interface UsableMesh {
  readonly mesh: string
  readonly arbiter: ArbiterOptions
}

/** Runs a shop on the mesh's hosts, or else on this machine, and shows it until a signal arrives. */
export async function demo(options: InspectOptions['demo']): Promise<number | void> {
  const { web: address = ':0', open, local = false } = options
  // A bad address fails before anything has started.
  readDashboardAddress(address)
  const output = openOutput(false)
  const usable = local ? undefined : await findUsableMesh(options, output)
  if (usable === undefined) return await playLocally({ address, open }, output)
  await playOnHosts(usable.mesh, usable.arbiter, { address, open }, output)
}

/** Returns the exit code. */
async function playLocally(options: ShowOptions, output: Output): Promise<number> {
  // The local shop changes this process's variables, and the browser needs the user's own.
  const browserEnv = { ...process.env }
  await output.line('four programs on this machine run a shop: kill the arbiter on the page, and watch the election')
  return await withLocalShop(async (mesh) => await showDashboard({ ...options, mesh, act: true, browserEnv }, output))
}

/** Prints why there is none. @throws CommandError `NOBODY_THERE` only for a mesh that an option names */
async function findUsableMesh(choice: MeshChoice, output: Output): Promise<UsableMesh | undefined> {
  const mesh = chooseMesh(choice)
  if ((await guestInvitationOf(readJoinTarget(mesh))) !== undefined) {
    await output.line(`this machine is only a guest of mesh '${mesh}', so it cannot run code there`)
    return undefined
  }
  try {
    await using meshView = await openMeshView(mesh)
    return (await hasUsableHost(meshView, output)) ? { mesh, arbiter: electorsOf(meshView) } : undefined
  } catch (error) {
    const isUnreachable = error instanceof CommandError && error.code === 'NOBODY_THERE'
    if (!isUnreachable || (choice.mesh ?? choice.context) !== undefined) throw error
    await output.line(
      `no host of mesh '${mesh}' answers: 'greenroom up --allow-code' starts one, and --mesh chooses another mesh`,
    )
    return undefined
  }
}

async function hasUsableHost(meshView: MeshView, output: Output): Promise<boolean> {
  const machines = meshView.members().filter(isMachine)
  const hosts = await mapConcurrently(machines, MAX_ASKED_AT_ONCE, (root) =>
    checkHost(root, meshView.portal(root), meshView.mesh),
  )
  if (hosts.some(({ obstacle }) => obstacle === undefined)) return true
  for (const { name, obstacle } of hosts) await output.line(`${name} takes no part: ${obstacle}`)
  await output.line(`no host of mesh '${meshView.mesh}' accepts the shop: start the demo again when one does`)
  return false
}

/** A root that does not know the mesh's declared electors would not accept their arbiter. */
function electorsOf(meshView: MeshView): ArbiterOptions {
  const { mode, committee } = meshView.snapshot().election
  const isUnset = readEnv('GREENROOM_QUORUM') === undefined
  return isUnset && mode === 'quorum' && committee.length > 0 ? { quorum: committee } : {}
}
