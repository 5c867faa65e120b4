import { GreenroomError } from '../../index.ts'
import { explainActor } from '../../observe.ts'
import { InstanceHosts } from '../kit/model/instance-hosts.ts'
import { showHistoryGap } from '../kit/output/show-entry.ts'
import type { Ref, TimelineRow, Why } from '../kit/routes/messages.ts'
import { refOf } from '../kit/routes/ref-of.ts'
import { entryRow, refersTo } from './timeline-rows.ts'

const HOW_TO_RECORD = "causes need a history, which 'greenroom up' and programs with history: true record"
const ENDS_OF_CHILD = new Set(['ended', 'lost', 'restarting'])

/**
 * Explains an actor's end from the history, or else from the live events.
 *
 * @param mesh undefined if it has no history
 * @param instances names the hosts of instances, which entries do not record
 */
export async function explainEnd(
  mesh: string | undefined,
  events: readonly TimelineRow[],
  given: string,
  instances: InstanceHosts = new InstanceHosts(),
): Promise<Why> {
  const recorded = mesh === undefined ? undefined : await fromHistory(mesh, given, instances)
  // Of several actors with the given name, the last to end.
  const mentions = events.flatMap(({ parts, ended }) =>
    parts.filter((part) => refersTo(part, given)).map((ref) => ({ ref, isEnd: ref.id === ended })),
  )
  const named = (mentions.findLast(({ isEnd }) => isEnd) ?? mentions.at(-1))?.ref
  const chain = events.filter(({ ended }) => ended === (named?.id || given)).reverse()
  if (recorded !== undefined && (recorded.state !== 'unknown' || chain.length === 0)) return recorded
  const actor = named ?? refOf({ name: given, id: given })
  const state = chain.length > 0 ? 'ended' : named === undefined ? 'absent' : 'unknown'
  const gaps = state === 'absent' ? [] : [HOW_TO_RECORD]
  return { actor, parent: parentIn(events, actor), state, chain, complete: false, gaps }
}

/** The rows of a start and of a restart name the parent first, and then the child. */
function parentIn(events: readonly TimelineRow[], { id }: Ref): Ref | undefined {
  return events
    .filter(({ type }) => type === 'spawned' || type === 'restarting')
    .map(({ parts }) => parts.filter((part) => typeof part !== 'string'))
    .find(([, child]) => child?.id === id)?.[0]
}

async function fromHistory(mesh: string, given: string, instances: InstanceHosts): Promise<Why | undefined> {
  try {
    const { actor, state, chain, complete, gaps } = await explainActor(given, { mesh })
    const rows = chain.map((entry) => entryRow(entry, instances))
    // A child's end is recorded by its parent.
    const end = chain.find(({ type, subject }) => ENDS_OF_CHILD.has(type) && subject?.id === actor.id)
    const parent = end !== undefined && end.actor.id !== actor.id ? refOf(end.actor) : undefined
    return { actor: refOf(actor), parent, state, chain: rows, complete, gaps: gaps.map(showHistoryGap) }
  } catch (error) {
    if (error instanceof GreenroomError && error.code === 'NOT_IN_HISTORY') return undefined
    throw error
  }
}
