import type { ActorView } from '../kit/model/mesh-model.ts'
import { showCount, showRate, visible } from '../kit/output/text.ts'
import { type Line, span } from '../kit/views/line.ts'
import { entityRows } from './entity-rows.ts'
import { storeReport } from './store-report.ts'
import { failureLines, heldKeyLines, quoted, scheduleLines, showTimerCounts } from './timer-texts.ts'

/** What is wrong with an actor's store, and its part of each kind of entity that it serves. */
export function entityLines(actor: ActorView): Line[] {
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
