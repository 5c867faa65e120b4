import { askAll } from '../../../nursery/inspect/ask-all.ts'
import { type ActorVitals, type MemberSnapshot, readVitals } from '../../../observe.ts'
import { groupOf, SHARDS } from '../../../patterns/keys/kind/kind.ts'
import { MAP_PREFIX } from '../../../patterns/live/entries.ts'
import { readLiveStats, showLiveStats } from '../../../telemetry/live-stats.ts'
import type { MeshView } from '../../kit/mesh/mesh-view.ts'
import { showRef, visible } from '../../kit/output/text.ts'
import type { FeatureView } from '../../kit/views/feature-view.ts'
import { type Finding, warning } from '../../kit/views/finding.ts'
import type { LiveRow } from './messages.ts'

/** The group of a sharded kind's owners is this, followed by its name. */

/** Shows sharded keys, presence and shared maps. */
export const liveView: FeatureView = {
  watch: { facts: (vitals) => linesOf(vitals).map((line) => ['live state', line]) },
  dashboard: {
    actorRow: ({ vitals }): LiveRow => (vitals?.live ? { live: readLiveStats(vitals).map(showLiveStats) } : {}),
  },
  describe: linesOf,
  doctor: {
    mesh: async (meshView, timeoutMs) => [...judgeKeepers(meshView), ...(await checkShards(meshView, timeoutMs))],
  },
}

function linesOf(vitals: Pick<ActorVitals, 'live'>): string[] {
  return readLiveStats(vitals).map((stats) => visible(showLiveStats(stats).join(': ')))
}

function judgeKeepers(meshView: MeshView): Finding[] {
  return membersByName(meshView, MAP_PREFIX)
    .filter(([, keepers]) => keepers.length === 1)
    .map(([name, [keeper]]) =>
      warning(
        'shared maps',
        `the map '${visible(name)}' has one keeper, ${showRef(keeper!)}, and ends with it`,
        'list the map in the modules of an actor on another machine too',
      ),
    )
}

async function checkShards(meshView: MeshView, timeoutMs: number): Promise<Finding[]> {
  const check = async ([name, owners]: [string, MemberSnapshot[]]): Promise<Finding[]> => {
    const read = async (owner: MemberSnapshot) => await readVitals(meshView.portal(owner), { brief: true })
    const answers = await askAll(owners, read, timeoutMs)
    // An owner that keeps its vitals private may have the rest.
    if (answers.some((answer) => answer.silent !== undefined && answer.isRefused)) return []
    const rows = answers.flatMap(({ value }) => readLiveStats(value ?? {}))
    const owned = rows.reduce((sum, row) => sum + (row.type === 'keys' && row.name === name ? row.shards : 0), 0)
    // A program may have a group of such a name.
    if (owned >= SHARDS || !rows.some((row) => row.type === 'keys' && row.name === name)) return []
    const what = `${SHARDS - owned} of the ${SHARDS} shards of '${visible(name)}' have no owner that answers, so calls to their keys wait`
    return [warning('shards', what, "if that lasts, run 'greenroom arbiter': an owner needs an arbiter for its shards")]
  }
  return (await Promise.all(membersByName(meshView, groupOf('')).map(check))).flat()
}

/** The members of each group with this prefix, by the rest of its name. */
function membersByName(meshView: MeshView, prefix: string): [name: string, members: MemberSnapshot[]][] {
  const members = meshView.members()
  const groups = new Set(members.flatMap((member) => member.groups.filter((group) => group.startsWith(prefix))))
  return Array.from(groups, (group) => [
    group.slice(prefix.length),
    members.filter((one) => one.groups.includes(group)),
  ])
}
