import type { ActorView } from '../kit/model/mesh-model.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import type { EntityRow } from './messages.ts'

/** The figures and rates of each kind that an actor serves. Their text is not escaped yet. */
export function entityRows({ vitals, rates }: ActorView): EntityRow[] {
  const earlier = new Map(readEntities(rates?.before ?? {}).map((stats) => [stats.kind, stats]))
  return readEntities(vitals ?? {}).map((stats) => ({
    ...stats,
    rates: rates && ratesBetween(earlier.get(stats.kind), stats, rates.overMs),
  }))
}

function ratesBetween(before: EntityStats | undefined, after: EntityStats, overMs: number): EntityRow['rates'] {
  const rate = (field: 'succeeded' | 'failed' | 'repeated' | 'timersFired'): number =>
    (Math.max(0, after[field] - (before?.[field] ?? 0)) * 1_000) / overMs
  const failed = rate('failed')
  return { calls: rate('succeeded') + failed, failed, repeated: rate('repeated'), timersFired: rate('timersFired') }
}
