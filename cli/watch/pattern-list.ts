import type { PatternStats } from '../../observe.ts'
import type { ActorView, MeshModel } from '../kit/model/mesh-model.ts'
import { completedBy, patternKey } from '../kit/model/rates.ts'
import { showRate, visible } from '../kit/output/text.ts'
import { type GridColumn, type GridRow, numeric } from '../kit/views/grid.ts'
import { type Span, span } from '../kit/views/line.ts'
import { shownPatterns } from '../feature-views/shown-patterns.ts'
import { matches } from './actor-rows.ts'

/** A pool, service or topic in one actor. */
export interface PatternRow {
  readonly actor: ActorView
  readonly figures: PatternStats
}

export function patternRows(model: MeshModel, filter: string): GridRow<PatternRow>[] {
  return model.actors
    .filter((actor) => actor.silent === undefined)
    .flatMap(patternRowsOf)
    .filter(({ value: { actor, figures } }) => matches(actor, filter) || patternKey(figures).includes(filter))
}

export function patternRowsOf(actor: ActorView): GridRow<PatternRow>[] {
  return shownPatterns(actor.vitals).map((figures) => ({
    key: `${actor.member.id} ${patternKey(figures)}`,
    value: { actor, figures },
  }))
}

export const PATTERN_COLUMNS: readonly GridColumn<PatternRow>[] = [
  { title: 'ACTOR', width: 12, rank: 2, cell: ({ actor }) => visible(actor.member.name) },
  { title: 'KIND', width: 7, rank: 1, cell: ({ figures }) => visible(figures.kind) },
  { title: 'NAME', width: 12, wide: true, rank: 0, cell: ({ figures }) => visible(figures.name) },
  numeric('SIZE', { width: 5, rank: 3 }, sizeCell),
  numeric('NOW', { width: 5, rank: 7 }, ({ figures }) => (figures.kind === 'topic' ? '-' : count(figures.running))),
  numeric('QUEUE', { width: 6, rank: 6 }, ({ figures }) => count(figures.queued)),
  numeric('DONE/S', { width: 6, rank: 4 }, ({ actor, figures }) =>
    showRate(actor.rates?.patterns[patternKey(figures)]),
  ),
  numeric('DONE', { width: 9, rank: 8 }, ({ figures }) => count(completedBy(figures))),
  numeric('FAILED', { width: 7, rank: 5 }, failedCell),
  numeric('RETRIED', { width: 7, rank: 9 }, ({ figures }) => (figures.kind === 'topic' ? '-' : count(figures.retried))),
]

function sizeCell({ figures }: PatternRow): Span | string {
  if (figures.kind !== 'service') return count(figures.kind === 'pool' ? figures.workers : figures.subscribers)
  const { members, avoided } = figures
  if (members > 0 && avoided === 0) return count(members)
  return span(`${count(members - avoided)}/${count(members)}`, 'warn')
}

function failedCell({ figures }: PatternRow): Span {
  const failed = figures.kind === 'topic' ? figures.lost : figures.failed
  return span(count(failed), failed > 0 ? 'bad' : 'plain')
}

/** The value comes from another actor, so it is escaped like any text. */
function count(value: number): string {
  return visible(String(value))
}
