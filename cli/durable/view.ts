import type { ActorVitals } from '../../observe.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import type { ActorView } from '../kit/model/mesh-model.ts'
import { showCount, showRate, visible } from '../kit/output/text.ts'
import type { FeatureView } from '../kit/views/feature-view.ts'
import { type Line, span } from '../kit/views/line.ts'
import { checkStores } from './check-stores.ts'
import { entityReading, isEntityService } from './entity-reading.ts'
import { entityRows } from './entity-rows.ts'
import { ENTITY_ROUTES } from './routes.ts'
import { RUN_ROUTES } from './runs/routes.ts'
import { storeReport } from './store-report.ts'
import { failureLines, heldKeyLines, quoted, scheduleLines, showTimerCounts } from './timer-texts.ts'

export const entityView: FeatureView = {
  health: {
    label: 'nostore',
    meaning: 'it cannot use the store of its entities',
    applies: (vitals) => storeReport(vitals).problem !== undefined,
  },
  ownsPattern: isEntityService,
  watch: { section: { title: 'entities', lines: entityLines } },
  dashboard: { reading: entityReading },
  routes: [...ENTITY_ROUTES, ...RUN_ROUTES],
  describe: describeEntities,
  doctor: {
    async mesh(meshView, timeoutMs) {
      const { checkUnserved } = await import('./check-unserved.ts')
      return (await Promise.all([checkStores(meshView, timeoutMs), checkUnserved(meshView, timeoutMs)])).flat()
    },
    withoutMesh: async (mesh, timeoutMs) =>
      await (await import('./check-unserved.ts')).checkStoredRuns(mesh, timeoutMs),
  },
}

/** The lines of `describe` for an actor's part of each kind that it serves. */
function describeEntities(vitals: Pick<ActorVitals, 'entities'>): string[] {
  return readEntities(vitals).flatMap((stats) => [
    `entity ${visible(stats.kind)} in ${visible(stats.store)}`,
    ...[showTimerCounts(stats), ...heldKeyLines(stats), ...failureLines(stats), ...scheduleLines(stats)].map(
      (line) => `  ${line}`,
    ),
  ])
}

/** What is wrong with an actor's store, and its part of each kind of entity that it serves. */
function entityLines(actor: ActorView): Line[] {
  return [...storeLines(actor), ...kindLines(actor)]
}

function storeLines({ vitals }: ActorView): Line[] {
  const { problem, warnings } = storeReport(vitals ?? {})
  return [
    ...(problem === undefined ? [] : [[span(`  no store: ${visible(problem)}`, 'bad')]]),
    ...warnings.map((text) => [span(`  warning: ${visible(text)}`, 'warn')]),
  ]
}

function kindLines(actor: ActorView): Line[] {
  return entityRows(actor).flatMap((row): Line[] => {
    const { kind, store, active, failingTimers, parkedTimers, hotKeys, rates } = row
    const { calls, failed, repeated, timersFired } = rates ?? {}
    return [
      [span(`  ${visible(kind)}`, 'strong'), span(` in ${visible(store)}`, 'dim')],
      [
        span(`    ${showRate(calls)} calls/s, ${showRate(failed)} failed/s, ${showRate(repeated)} repeats/s, `),
        span(`${showRate(timersFired)} timers/s, ${showCount(active, 'active key')}, `),
        span(showCount(failingTimers, 'failing timer'), failingTimers > 0 ? 'bad' : 'plain'),
      ],
      [span(`    ${showTimerCounts(row)}`, parkedTimers ? 'bad' : 'plain')],
      ...heldKeyLines(row).map((line) => [span(`    ${line}`, 'warn')]),
      ...failureLines(row).map((line) => [span(`    ${line}`, 'bad')]),
      ...scheduleLines(row).map((line) => [span(`    ${line}`)]),
      ...hotKeys.map(({ key, callsPerSecond }) => [
        span(`    hot key ${quoted(key)}: ${showRate(callsPerSecond)} calls/s`),
      ]),
    ]
  })
}
