import { visible } from '../kit/output/text.ts'
import type { ActorVitals } from '../../index.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import { failureLines, heldKeyLines, scheduleLines, showTimerCounts } from './timer-texts.ts'

/** The lines of `describe` for an actor's part of each kind that it serves. */
export function describeEntities(vitals: Pick<ActorVitals, 'entities'>): string[] {
  return readEntities(vitals).flatMap((stats) => [
    `entity ${visible(stats.kind)} in ${visible(stats.store)}`,
    ...[showTimerCounts(stats), ...heldKeyLines(stats), ...failureLines(stats), ...scheduleLines(stats)].map(
      (line) => `  ${line}`,
    ),
  ])
}
