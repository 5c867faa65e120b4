// Isolated: it registers module hooks.
import { expect, test } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { catchMutant } from '../mutants/catch-mutant.ts'
import { replicaMutations } from './mutations.ts'

// The known seed comes first. After a change of the core, another may be the one that notices.
test.each(replicaMutations)('a law breaks unless $rule', { timeout: deadline(120_000) }, async (mutation) => {
  expect(await catchMutant(mutation, { seeds: 100, withinMs: 60_000 })).toBeDefined()
})
