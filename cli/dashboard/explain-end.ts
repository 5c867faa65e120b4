import { GreenroomError } from '../../index.ts'
import { explainActor } from '../../observe.ts'
import { InstanceHosts } from '../kit/model/instance-hosts.ts'
import { showHistoryGap } from '../kit/output/show-entry.ts'
import type { Ref, TimelineRow, Why } from '../kit/routes/messages.ts'
import { refOf } from '../kit/routes/ref-of.ts'
import { entryRow, refersTo } from './timeline-rows.ts'

const HOW_TO_RECORD = "causes need a history, which 'greenroom up' and programs with history: true record"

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
  const named = events
    .flatMap(({ parts, ended }) => parts.filter((part): part is Ref => refersTo(part, given) && part.id === ended))
    .at(-1)
  const chain = events.filter(({ ended }) => ended === (named?.id ?? given)).reverse()
  if (recorded !== undefined && (recorded.state !== 'unknown' || chain.length === 0)) return recorded
  const actor = named ?? refOf({ name: given, id: given })
  const gap = mesh === undefined ? HOW_TO_RECORD : `the history has no end of it: check the name; ${HOW_TO_RECORD}`
  return { actor, state: chain.length > 0 ? 'ended' : 'unknown', chain, complete: false, gaps: [gap] }
}

async function fromHistory(mesh: string, given: string, instances: InstanceHosts): Promise<Why | undefined> {
  try {
    const { actor, state, chain, complete, gaps } = await explainActor(given, { mesh })
    const rows = chain.map((entry) => entryRow(entry, instances))
    return { actor: refOf(actor), state, chain: rows, complete, gaps: gaps.map(showHistoryGap) }
  } catch (error) {
    if (error instanceof GreenroomError && error.code === 'NOT_IN_HISTORY') return undefined
    throw error
  }
}
