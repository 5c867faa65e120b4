import { expect, test } from 'vitest'
import type { Fact } from '../../../../discovery/core/registry/fact.ts'
import type { Facts } from '../../../../discovery/core/state/messages.ts'
import { repeatsDeaths } from '../../../../discovery/core/swim/verdict.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { CoreHarness, endFact, record, recordFact } from '../../support/core-harness.ts'

/** A root that has heard of the death of `dead`, and has just found that of `found`. */
function witness(): CoreHarness {
  const core = new CoreHarness(record('me'))
  core.start()
  for (const name of ['living', 'dead', 'found']) core.meet(name)
  core.learn([endFact('dead')])
  core.give({ type: 'banned', peerIds: ['found'] })
  return core
}

function accusation(peerId: string, rev = 0): Fact {
  return { kind: 'suspect', accusation: { peerId, inc: 1, rev, by: 'someone', age: 0 } }
}

const laterClaim = { token: { term: 99, inc: 1, peerId: 'living' }, held: true }

test.each<[string, Partial<Facts & { offset: number }>, boolean]>([
  ["another watcher's notice", { facts: [endFact('dead', { by: 'living' })] }, true],
  ['a new death beside it', { facts: [endFact('dead'), endFact('living')] }, false],
  ['a record beside it', { facts: [endFact('dead'), recordFact('living')] }, false],
  ['a death after a refutation', { facts: [endFact('dead', { rev: 1 })] }, false],
  ['the death of a later incarnation', { facts: [endFact('dead', { inc: 2 })] }, false],
  ['a notice that the root has left', { facts: [endFact('dead', { state: 'left' })] }, false],
  ['a death that this root has yet to publish', { facts: [endFact('found')] }, false],
  ['a notice with a later arbiter', { facts: [endFact('dead')], claim: laterClaim }, false],
  ['a notice with a higher term offset', { facts: [endFact('dead')], offset: 2 ** 47 }, false],
  ['an accusation of the dead', { facts: [accusation('dead')] }, true],
  ['an accusation after a refutation', { facts: [accusation('dead', 1)] }, false],
  ['an accusation of the living', { facts: [accusation('dead'), accusation('living')] }, false],
  ['a message without facts', {}, false],
])('whether gossip is a repeat: %s', (_, message, isRepeat) => {
  expect(repeatsDeaths(witness().state, { type: 'facts', facts: [], claim: null, ...message })).toBe(isRepeat)
})

test('a death that this root has published is a repeat', () => {
  const core = witness()
  core.pass(profiles.loopback.batch)
  const { claim = null } = core.state.election
  expect(repeatsDeaths(core.state, { type: 'facts', facts: [endFact('found')], claim })).toBe(true)
})
