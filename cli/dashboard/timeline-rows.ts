// Turns live events and history entries into rows of the timeline.
import type { HistoryEntry, MeshEvent } from '../../observe.ts'
import { isRef } from '../../nursery/events/observed.ts'
import type { InstanceHosts } from '../kit/model/instance-hosts.ts'
import type { Repeat } from '../kit/model/repeats.ts'
import { describeEntry } from '../kit/output/show-entry.ts'
import { showEvent } from '../kit/output/show-event.ts'
import { showRef, visible } from '../kit/output/text.ts'
import type { Ref, TimelineRow, Tone } from '../kit/routes/messages.ts'
import { refOf } from '../kit/routes/ref-of.ts'

/** A row's kind is its type, or its type and main detail. */
const KINDS: Readonly<Record<Exclude<Tone, 'dim'>, readonly string[]>> = {
  bad: [
    'error',
    'lost',
    'forced',
    'restarting',
    'breach',
    'conflict',
    'down dead',
    'ended failed',
    'act kill',
    'reverted',
  ],
  warn: [
    'act',
    'suspected',
    'accused',
    'silent',
    'lagged',
    'gap',
    'claimLost',
    'banned',
    'electorate',
    'seedLost',
    'undeployed',
  ],
  good: ['up', 'started', 'spawned', 'refuted', 'deployed'],
  arbiter: ['arbiter', 'stands'],
}
const TONES = new Map(Object.entries(KINDS).flatMap(([tone, kinds]) => kinds.map((kind) => [kind, tone as Tone])))
const ENDINGS = new Set([
  'ended',
  'down',
  'lost',
  'restarting',
  'forced',
  'cancel',
  'stopping',
  'act kill',
  'act cancel',
  'act drain',
])
/** The types of an operator's acts. */
export const ACT_TYPES: ReadonlySet<string> = new Set(['act', 'code', 'deployed', 'undeployed'])

/** A row is worded again at a new `revision` of the instances, because a later event may name a host. */
const rows = new WeakMap<MeshEvent, { readonly row: TimelineRow; readonly revision: number }>()
let serial = 0

export function entryRow(entry: HistoryEntry, instances: InstanceHosts): TimelineRow {
  const { id, at, type, subject, act, what, data } = entry
  const parts = withLinks(describeEntry, entry, instances)
  return { id, at, parts, ...classify(type, act ?? what, subject, Number(data?.['term'])) }
}

export function eventRow(event: MeshEvent, repeat: Repeat | undefined, instances: InstanceHosts): TimelineRow {
  const { revision } = instances
  const known = rows.get(event)
  let row = known?.revision === revision ? known.row : undefined
  if (row === undefined) {
    const { act, outcome, why, child, target, actor, term } = event as unknown as Record<string, unknown>
    row = {
      id: known?.row.id ?? `${Math.round(event.at)}-${String(serial++).padStart(12, '0')}`,
      at: event.at,
      parts: withLinks(sentenceOf, event, instances),
      ...classify(event.type, String(act ?? outcome ?? why), [child, target, actor].find(isRef), Number(term)),
    }
    rows.set(event, { row, revision })
  }
  return repeat === undefined ? row : { ...row, parts: [...row.parts, ` (${repeat.times} times)`] }
}

/** Whether a part of a row links to the actor with this id or name. */
export function refersTo(part: string | Ref, given: string): part is Ref {
  return typeof part !== 'string' && (part.id === given || part.name === given)
}

/** The most frequent events are shorter than in the terminal, to fit beside the map. */
function sentenceOf(event: MeshEvent): string {
  if (event.type === 'down' && event.why === 'subtree') return `${showRef(event.actor)} ended with its parent`
  if (event.type === 'down' && event.why === 'dead')
    return `${showRef(event.actor)} was declared dead${event.by === undefined ? '' : ` by ${showRef(event.by)}`}`
  if (event.type === 'spawned')
    return `${showRef(event.actor)} ${event.restarts === 0 ? 'started' : 'restarted'} ${showRef(event.child)}`
  if (event.type === 'silent') return `events of ${showRef(event.actor)} are missing: ${visible(event.why)}`
  if (event.type === 'arbiter' && event.actor === undefined) return `there is no arbiter after term ${event.term}`
  return showEvent(event)
}

function classify(
  type: string,
  detail: string | undefined,
  subject: Ref | undefined,
  term: number,
): Omit<TimelineRow, 'id' | 'at' | 'parts'> {
  const kind = `${type} ${detail}`
  return {
    type: visible(type),
    tone: TONES.get(kind) ?? TONES.get(type) ?? 'dim',
    // Tasks, and actors that never started, have no id.
    ended: ENDINGS.has(kind) || ENDINGS.has(type) ? subject?.id || subject?.name : undefined,
    elected: type === 'arbiter' && subject !== undefined ? { ...refOf(subject), term } : undefined,
  }
}

/** Words an event or entry, and splits the sentence at the actors that its fields name. */
function withLinks<Source extends MeshEvent | HistoryEntry>(
  describe: (source: Source) => string,
  source: Source,
  instances: InstanceHosts,
): TimelineRow['parts'] {
  let parts: (string | Ref)[] = [describe(instances.withHosts(source))]
  for (const [field, ref] of Object.entries(source)) {
    if (!isRef(ref) || ref.id === '') continue
    // An operator is no member, and so has no page.
    const link = ACT_TYPES.has(source.type) && field === 'by' ? refOf(ref).name : refOf(instances.withName(ref))
    // The host stays outside the link, because filters compare a link's name.
    const host = instances.hostOf(ref.id)
    const where = host === undefined ? '' : ` on ${visible(host)}`
    parts = parts.flatMap((part) =>
      typeof part === 'string'
        ? part.split(showRef(instances.named(ref))).flatMap((text, i) => (i === 0 ? [text] : [link, where, text]))
        : [part],
    )
  }
  return parts.filter((part) => part !== '')
}
