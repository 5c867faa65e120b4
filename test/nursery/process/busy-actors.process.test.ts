import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openNursery, run } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { block, busy, callByName, lookUp } from '../fixtures/busy.ts'

const directory = useRuntimeDir()
expectNothingLeft()

/** Twice the time after which a silent root is declared dead. The release tier blocks for longer than every timeout. */
const BLOCK_MS = 4_000

test('a child that blocks its event loop stays registered, and calls to it wait', async () => {
  await run(() =>
    openNursery(async (nursery) => {
      const visitor = await nursery.startActor('visitor', { modules: [busy] })
      const solver = await nursery.startActor('solver', { modules: [busy] })
      const marker = join(directory.path, 'blocked')
      const result = solver.run(block, BLOCK_MS, marker)
      await eventually('it blocks', () => existsSync(marker))
      expect(await Promise.race([visitor.run(lookUp, 'solver'), result])).toBe('solver')
      expect(await Promise.all([visitor.run(callByName, 'solver'), result])).toEqual([4, 'done'])
      nursery.cancel()
    }),
  )
})
