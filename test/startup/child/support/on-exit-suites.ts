import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { holdAndEnd, type End } from '../../../nursery/fixtures/holding.ts'
import { openPatientNursery } from '../../../nursery/support/patient-nursery.ts'
import { makeRuntimeDir } from '../../../support/runtime-dir.ts'
import type { Suite, Suites } from '../../../nursery/support/start-methods.ts'

function endsBy(...ends: End[]): Suite {
  return () => {
    test.each(ends)('a one-shot runs its onExit handlers in reverse order when it ends by %s', async (end) => {
      using folder = makeRuntimeDir()
      const file = join(folder.path, 'log')
      await openPatientNursery(async (nursery) => {
        const portal = await nursery.runInActor('holder', holdAndEnd, file, end)
        await portal.call('holding#isHolding')
        if (end === 'cancel') await portal.cancelActor()
        if (end === 'nursery') nursery.cancel()
      }).catch(() => {})
      expect(readFileSync(file, 'utf8')).toBe('stack 2\nstack 1\nslow handler\nfirst handler\n')
    })
  }
}

export const onExitSuites: Suites = {
  sample: [endsBy('nursery')],
  rest: [endsBy('value', 'error', 'uncaught', 'unhandled', 'cancel')],
}
