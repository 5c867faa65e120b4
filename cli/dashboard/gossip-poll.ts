// Asks each root for its neighbours, and for the changes that they have just passed to it.
import { LOOK } from '../../discovery/shell/builtins.ts'
import type { ArrivalSnapshot } from '../../discovery/shell/snapshot.ts'
import type { DiscoverySnapshot } from '../../observe.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import type { MeshPoll } from '../kit/model/mesh-poll.ts'
import { MAX_ASKED_A_ROUND } from '../kit/model/mesh-reader.ts'
import type { Gossip, Hop } from '../kit/routes/messages.ts'
import { refOf } from '../kit/routes/ref-of.ts'

const POLL_MS = 1_000
/** Milliseconds that a root has to answer. A lost one delays the answers of the others by this much. */
const ANSWER_MS = 500
/** Hops that a page gets. The latest are kept. @limit Internal */
const MAX_HOPS = 256

/** What one root has reported. */
interface Report extends Pick<DiscoverySnapshot, 'links' | 'arrivals'> {
  readonly root: string
}

/** Polls the 64 oldest roots, but only while `isShown` says that a page draws the result. */
export function gossipPoll(isShown: () => boolean): MeshPoll<Gossip> {
  return {
    intervalMs: POLL_MS,
    open: (meshView) => ({ read: async () => (isShown() ? await readGossip(meshView) : undefined) }),
  }
}

async function readGossip(meshView: MeshView): Promise<Gossip> {
  const roots = meshView.members().filter(({ parent }) => parent === null)
  const answers = await askAll(
    roots.slice(0, MAX_ASKED_A_ROUND),
    async (root): Promise<Report> => {
      const { links, arrivals = [] } = await ask(meshView.portal(root), LOOK, { limit: 0 })
      return { root: root.id, links, arrivals }
    },
    ANSWER_MS,
  )
  // A root that is silent or refuses still has the connections that its neighbours report.
  const reports = answers.flatMap(({ value }) => value ?? [])
  const children = new Set(meshView.members().flatMap(({ id, parent }) => (parent === null ? [] : id)))
  return { connections: connectionsIn(reports, children), hops: hopsIn(reports) }
}

/** Each pair once. A root's links also lead to its children, which are left out. */
function connectionsIn(reports: readonly Report[], children: ReadonlySet<string>): Gossip['connections'] {
  const pairs = new Map<string, readonly [string, string]>()
  for (const { root, links } of reports)
    for (const { id } of links) {
      const pair = root < id ? ([root, id] as const) : ([id, root] as const)
      if (!children.has(id)) pairs.set(pair.join(), pair)
    }
  return [...pairs.values()]
}

function hopsIn(reports: readonly Report[]): Hop[] {
  const arrivals = reports.flatMap(({ root, arrivals: own = [] }) => own.map((arrival) => ({ ...arrival, to: root })))
  const keyOf = (root: string, { change, actor }: ArrivalSnapshot): string => `${root} ${change} ${actor.id}`
  const senders = new Map(arrivals.map((arrival) => [keyOf(arrival.to, arrival), arrival.from.id]))
  // The machines' clocks differ, so hops are ordered by following each one back to the change's source.
  const hopsBefore = (arrival: (typeof arrivals)[number]): number => {
    const passed = new Set([arrival.to])
    let root: string | undefined = arrival.from.id
    for (; root !== undefined && !passed.has(root); root = senders.get(keyOf(root, arrival))) passed.add(root)
    return Math.max(0, passed.size - 2)
  }
  return arrivals
    .sort((a, b) => a.agoMs - b.agoMs)
    .slice(0, MAX_HOPS)
    .map((arrival) => ({
      id: `${arrival.to} ${arrival.serial}`,
      from: arrival.from.id,
      to: arrival.to,
      change: arrival.change,
      actor: refOf(arrival.actor),
      hopsBefore: hopsBefore(arrival),
    }))
}
