import type { ActorView } from '../../../cli/model/mesh-model.ts'
import { fit, showCount, showRate, visible } from '../../../cli/output/text.ts'
import { type Line, span } from '../../../cli/views/line.ts'
import { entityRows } from './entity-rows.ts'
import { storeReport } from './store-report.ts'

/** A longer key or timer name is cut, so that the error beside it stays on the screen. */
const KEY_COLUMNS = 32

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
  const show = (text: string): string => `'${fit(visible(text), KEY_COLUMNS)}'`
  return entityRows(actor).flatMap(({ kind, store, active, failingTimers, failures, hotKeys, rates }): Line[] => {
    const { calls, failed, repeated, timersFired } = rates ?? {}
    return [
      [span(`  ${visible(kind)}`, 'strong'), span(` in ${visible(store)}`, 'dim')],
      [
        span(`    ${showRate(calls)} calls/s, ${showRate(failed)} failed/s, ${showRate(repeated)} repeats/s, `),
        span(`${showRate(timersFired)} timers/s, ${showCount(active, 'active key')}, `),
        span(showCount(failingTimers, 'failing timer'), failingTimers > 0 ? 'bad' : 'plain'),
      ],
      ...hotKeys.map(({ key, callsPerSecond }) => [
        span(`    hot key ${show(key)}: ${showRate(callsPerSecond)} calls/s`),
      ]),
      ...failures.map(({ key, name, attempts, error }) => {
        const what = `${name === undefined ? 'a send' : `timer ${show(name)}`} of ${show(key)}`
        return [span(`    ${what}, ${showCount(attempts, 'attempt')}: ${visible(error)}`, 'bad')]
      }),
    ]
  })
}
