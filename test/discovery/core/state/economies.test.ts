import { expect, test } from 'vitest'
import { hasSparseGossip, skipsTestDials } from '../../../../discovery/core/state/economies.ts'
import { type Adverts, NO_ADVERTS } from '../../../../discovery/records/adverts.ts'
import { CoreHarness, record, recordFact } from '../../support/core-harness.ts'

const using = (relay: Adverts['relay']) => ({ adverts: { ...NO_ADVERTS, relay } })

test.each([
  { roots: 13, last: 'on', isSparse: false, skips: false },
  { roots: 14, last: 'resident', isSparse: false, skips: true },
  { roots: 32, last: 'on', isSparse: false, skips: true },
  { roots: 33, last: 'on', isSparse: true, skips: true },
  { roots: 33, last: 'off', isSparse: false, skips: false },
  { roots: 33, last: undefined, isSparse: false, skips: false },
] as const)('the savings of $roots roots, of which one has relay $last', ({ roots, last, isSparse, skips }) => {
  const core = new CoreHarness(record('me', using('on')))
  core.start()
  core.learn(Array.from({ length: roots - 1 }, (_, n) => recordFact(`p${n}`, using(n === 0 ? last : 'on'))))
  expect([hasSparseGossip(core.state), skipsTestDials(core.state)]).toEqual([isSparse, skips])
})
