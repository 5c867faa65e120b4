import type { MemberSnapshot } from '../../observe.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { withoutPeer } from '../../node/network/connections/multiaddrs.ts'
import { type MeshCommandOptions, withMesh } from '../kit/mesh/with-mesh.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { roundTrip } from '../kit/mesh/measure.ts'
import type { Column } from '../kit/output/table.ts'
import { labelsOf, shortId, showMs, visible } from '../kit/output/text.ts'

/** A root of the mesh, as `members --json` prints it. */
interface MemberReport {
  readonly name: string
  readonly id: string
  /** `silent` did not answer the command in time. */
  readonly health: MemberSnapshot['status'] | 'silent'
  /** Why the root did not answer. */
  readonly silent: string | null
  readonly arbiter: boolean
  readonly rttMs: number | null
  readonly version: string | null
  readonly tags: readonly string[]
  readonly groups: readonly string[]
  readonly modules: readonly string[]
  /** Live actors of its tree, itself included. */
  readonly actors: number
  /** Milliseconds since the epoch, by the root's clock. */
  readonly startedAt: number
  readonly addresses: readonly string[]
}

/** Prints the roots of a mesh. Returns the exit code. */
export async function members(options: MeshCommandOptions): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const reports = await readMembers(meshView, options.timeout)
    if (output.json) await output.document(reports)
    else await output.table(COLUMNS, reports)
  })
}

/** Pings each root and reports them oldest first. */
async function readMembers(meshView: MeshView, timeoutMs = meshView.replyMs): Promise<MemberReport[]> {
  const all = meshView.members()
  const roots = all.filter(({ parent }) => parent === null)
  const count = new Map<string, number>()
  for (const { root } of all) count.set(root, (count.get(root) ?? 0) + 1)
  const answers = await askAll(roots, async (root) => await roundTrip(meshView.portal(root)), timeoutMs)
  const arbiter = meshView.arbiter()?.id
  return answers.map((answer) => {
    const { name, id, status, version, tags, groups, modules, incarnation, addresses } = answer.actor
    return {
      name,
      id,
      health: answer.silent === undefined ? status : 'silent',
      silent: answer.silent ?? null,
      arbiter: id === arbiter,
      rttMs: answer.value ?? null,
      version,
      tags,
      groups,
      modules,
      actors: count.get(id) ?? 1,
      startedAt: incarnation,
      addresses,
    }
  })
}

const COLUMNS: readonly Column<MemberReport>[] = [
  { title: '  NAME', cell: ({ arbiter, name }) => `${arbiter ? '*' : ' '} ${visible(name)}` },
  { title: 'ID', cell: ({ id }) => shortId(id) },
  { title: 'HEALTH', cell: ({ health }) => health },
  { title: 'RTT', cell: ({ rttMs }) => showMs(rttMs), right: true },
  { title: 'UP', cell: ({ startedAt }) => showMs(Math.max(0, Date.now() - startedAt)), right: true },
  { title: 'ACTORS', cell: ({ actors }) => String(actors), right: true },
  { title: 'VERSION', cell: ({ version }) => visible(version ?? '') },
  { title: 'TAGS', cell: (root) => visible(labelsOf(root).join(' ')) },
  { title: 'ADDRESS', cell: ({ addresses }) => visible(withoutPeer(bestOf(addresses))) },
]

function bestOf(addresses: readonly string[]): string {
  return addresses.find((address) => !address.startsWith('/unix/')) ?? addresses[0] ?? ''
}
