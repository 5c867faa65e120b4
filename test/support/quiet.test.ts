import { expect, onTestFinished, test } from 'vitest'
import { areaLog, redirectLogs, warnOfSlowness } from '../../node/actor/log.ts'
import { QUIET } from './quiet.ts'

test('a quiet stderr may have warnings of slowness, and no other line', () => {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  expect([lines, '']).toEqual([QUIET, QUIET])

  warnOfSlowness('nursery', 'it is late')
  expect(lines).toEqual([expect.stringMatching(/it is late \[SLOW\]$/)])
  for (const stderr of [lines, lines.join('\n')]) expect({ stderr }).toMatchObject({ stderr: QUIET })

  areaLog('nursery').warn('it is broken')
  for (const stderr of [lines, lines.join('\n')]) expect({ stderr }).not.toMatchObject({ stderr: QUIET })
})
