import type { ActorView } from '../../../cli/model/mesh-model.ts'
import { fit, showCount, showRate, visible } from '../../../cli/output/text.ts'
import { type Line, span } from '../../../cli/views/line.ts'
import { entityRows } from './entity-rows.ts'

/** A longer key or timer name is cut, so that the error beside it stays on the screen. */
const KEY_COLUMNS = 32

/** An actor's part of each kind of entity that it serves. */
export function entityLines(actor: ActorView): Line[] {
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
