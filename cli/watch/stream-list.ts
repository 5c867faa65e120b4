import type { ActorRef } from '../../index.ts'
import type { StreamVitals } from '../../observe.ts'
import type { MeshModel } from '../kit/model/mesh-model.ts'
import { showBytes, showMs, showName, visible } from '../kit/output/text.ts'
import { type GridColumn, type GridRow, numeric } from '../kit/views/grid.ts'
import { span, type Span } from '../kit/views/line.ts'
import { matches } from './actor-rows.ts'

/** One end of a stream. */
export interface StreamRow {
  readonly at: ActorRef
  readonly stream: StreamVitals
}

/** One row per reported stream end. Observers' streams, including this dashboard's, come last. */
export function streamRows(model: MeshModel, filter: string): GridRow<StreamRow>[] {
  const rows = model.actors
    .filter((actor) => actor.silent === undefined)
    .flatMap((actor) =>
      (actor.vitals?.streams ?? [])
        .filter(({ functionId }) => matches(actor, filter) || functionId.includes(filter))
        .map((stream, i) => ({
          key: `${actor.member.id} ${stream.since} ${i}`,
          value: { at: actor.member, stream },
        })),
    )
  const [own, others] = [rows.filter(isOfObserver), rows.filter((row) => !isOfObserver(row))]
  return [...others, ...own]
}

function isOfObserver({ value: { stream } }: GridRow<StreamRow>): boolean {
  return stream.functionId.startsWith('greenroom#')
}

export function streamColumns(now: number): readonly GridColumn<StreamRow>[] {
  return [
    { title: 'ACTOR', width: 12, rank: 0, cell: ({ at }) => visible(at.name) },
    { title: 'DOES', width: 6, rank: 4, cell: ({ stream }) => (stream.role === 'callee' ? 'serves' : 'calls') },
    { title: 'FUNCTION', width: 14, wide: true, rank: 1, cell: ({ stream }) => visible(stream.functionId) },
    { title: 'WITH', width: 10, rank: 5, cell: ({ stream: { peer } }) => showName(peer) },
    numeric('SENT', { width: 8, rank: 6 }, ({ stream }) => String(stream.itemsSent)),
    numeric('TAKEN', { width: 8, rank: 7 }, ({ stream }) => String(stream.itemsReceived)),
    numeric('CREDIT', { width: 6, rank: 2 }, creditCell),
    numeric('BYTES', { width: 8, rank: 8 }, ({ stream }) => showBytes(stream.credit.bytes)),
    numeric('QUEUE', { width: 5, rank: 3 }, ({ stream }) => String(stream.queued)),
    numeric('FOR', { width: 10, rank: 9 }, ({ stream }) => showMs(Math.max(0, now - stream.since))),
  ]
}

/** Highlights a stream that has no credit, and so waits for its consumer. */
function creditCell({ stream: { credit } }: StreamRow): Span {
  return span(String(credit.items), credit.items === 0 || credit.bytes === 0 ? 'warn' : 'plain')
}
