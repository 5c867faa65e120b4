import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { runInMesh } from './support/in-mesh.ts'

expectNothingLeft()

test.each(fixedSeeds(1))('the bank is right although replicas die and commits go astray (seed %i)', async (seed) => {
  const { findings, counts, storeFaults } = await runInMesh(seed, 1)
  expect(findings).toEqual({})
  expect(storeFaults).not.toEqual([])
  expect(counts['changes']).toBeGreaterThan(10)
  expect(counts['otherwise']).toBeGreaterThan(0)
})
