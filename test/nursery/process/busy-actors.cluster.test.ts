import { expect, test } from 'vitest'
import { run, waitForActor } from '../../../index.ts'
import { discovery } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { busy, produce } from '../fixtures/busy.ts'

useRuntimeDir()
expectNothingLeft()

const options = { mesh: 'placement', name: 'main', modules: [busy] }

test('errors on both sides name a blocked root as the cause', async () => {
  await run(async () => {
    const root = await startProgram(new URL('../fixtures/blocking-root.ts', import.meta.url))
    await root.waitForLine('calling')
    const portal = await waitForActor('blocker')
    // A suspicion from its slow start would end the block too early.
    await eventually(
      'it answers in time',
      async () => (await portal.ping()) < 100 && discovery.snapshot().suspicions.length === 0,
    )
    root.kill('SIGSTOP')
    await expect(portal.run(produce, 1, 600_000)).rejects.toThrow(/blocked its event loop for more than 1500 ms/)
    root.kill('SIGCONT')
    expect(await root.waitForLine(/^failed/)).toMatch(/event loop of this root was blocked for \d+ ms.*child actor/)
    await root.waitForExit()
  }, options)
})
