import { readMesh } from '../../discovery/admission/mesh-files.ts'
import type { Entry } from '../../discovery/rendezvous/rendezvous.ts'
import { residentRootOf } from '../../index.ts'
import { localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { isOfThisMachine } from '../../node/network/connections/multiaddrs.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { askAll, unanswered } from '../../features/observer/ask-all.ts'
import { type MeshCommandOptions, withMeshName } from '../mesh/with-mesh.ts'
import { withOwnConnection } from '../mesh/with-own-connection.ts'
import { showMs, visible } from '../output/text.ts'

/** Default `health --timeout`. @limit Other */
export const HEALTH_MS = 5_000

/** A program that answered, as `health --json` prints it. */
export interface HealthReport {
  readonly name: string
  readonly id: string
  readonly pid: number
  readonly rttMs: number
}

/**
 * Pings this machine's resident root or, if it has none, all its programs of the mesh. Other machines are never asked,
 * so an outage elsewhere restarts no container.
 *
 * @throws CommandError `UNHEALTHY` when none runs or one does not answer
 */
export async function health(options: MeshCommandOptions): Promise<number> {
  return await withMeshName(options, async (mesh, output) => {
    const reports = await pingLocalRoots(mesh, options.timeout ?? HEALTH_MS)
    if (output.json) return await output.document(reports)
    for (const { name, pid, rttMs } of reports)
      await output.line(`${visible(name)} (process ${pid}) answers in ${showMs(rttMs)}`)
  })
}

async function pingLocalRoots(mesh: string, timeoutMs: number): Promise<HealthReport[]> {
  const { pid: resident, hasSecret } = await residentRootOf(mesh)
  const nobody = `no program of mesh '${mesh}' is up on this machine: start one, such as 'greenroom up --mesh ${mesh}'`
  // Opening an unknown mesh would found it.
  if (hasSecret !== true) throw unhealthy(nobody)
  const files = await readMesh(mesh)
  const entries = files.roots
  const roots = entries.filter(({ pid }) => resident === undefined || pid === resident).sort((a, b) => a.pid - b.pid)
  if (roots.length === 0) throw unhealthy(nobody)
  const ping = async (root: Entry): Promise<number> =>
    await withOwnConnection(files, localTarget(root), async (portal) => await portal.ping())
  const answers = await askAll(roots, ping, timeoutMs)
  const failures = unanswered(answers).map(
    ({ actor: { name, pid }, silent }) =>
      `${visible(name)} (process ${pid}) is frozen, overloaded or stopping: ${silent}`,
  )
  if (failures.length > 0) throw unhealthy(failures.join('\n'))
  return answers.map(({ actor: { name, peerId, pid }, value }) => ({ name, id: peerId, pid, rttMs: value! }))
}

/** An announced address may lead through a load balancer or a relay, so it is the last resort. */
function localTarget({ name, peerId, addrs }: Entry): Target {
  const interfaces = localInterfaces()
  const local = addrs.filter((address) => isOfThisMachine(address, interfaces))
  return { name, id: peerId, addresses: local.length > 0 ? local : addrs }
}

/** Docker's health checks know only the exit codes 0 and 1. */
function unhealthy(message: string): CommandError {
  return new CommandError('UNHEALTHY', EXIT.failed, message)
}
