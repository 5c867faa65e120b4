import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { withoutRevisionCheck } from './fixtures/unfenced-store.ts'
import { withoutSwapTimers } from './fixtures/wrap-store.ts'
import { runInMesh } from './support/in-mesh.ts'
import { extraRuns } from './support/timer-audit.ts'

expectNothingLeft()

test.each(fixedSeeds(1, 11))('the bank is right after many faults in a test mesh (seed %i)', async (seed) => {
  const { findings, counts, storeFaults } = await runInMesh(seed, 4)
  console.log(`seed ${seed}: ${JSON.stringify(counts)}`)
  expect(findings).toEqual({})
  expect(storeFaults).toEqual(['late commit', 'lost answer', 'lost commit'])
  expect(Object.keys(counts)).toEqual(expect.arrayContaining(['collected', 'retried', 'otherwise', 'parked']))
  expect(counts['shared commits']).toBeGreaterThan(0)
})

test.each([
  ['deploy', 'drains and canaries'],
  ['kill', 'kills'],
] as const)('the bank makes no extra run of a timer when each fault is a %s', async (only, faults) => {
  const { findings, runs } = await runInMesh(fixedSeeds(1, 13)[0]!, 5, { only })
  expect([findings, extraRuns(runs, faults)]).toEqual([{}, []])
  expect(runs.length).toBeGreaterThan(50)
})

test.each(fixedSeeds(1, 15))('the bank is right on a store without swapTimers (seed %i)', async (seed) => {
  const { findings } = await runInMesh(seed, 2, { wrap: withoutSwapTimers })
  expect(findings).toEqual({})
})

test('the bank in a test mesh fails its audit when the store has no revision check', async () => {
  const { findings } = await runInMesh(1, 2, { wrap: withoutRevisionCheck })
  expect(Object.keys(findings)).toEqual(expect.arrayContaining(['lost', 'not linearizable']))
})
