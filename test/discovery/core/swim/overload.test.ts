import { expect, test } from 'vitest'
import type { Fact } from '../../../../discovery/core/registry/fact.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { CoreHarness, record, recordFact, sent } from '../../support/core-harness.ts'

const { probe, suspicion } = profiles.loopback

function rootAmong(others: number): CoreHarness {
  const core = new CoreHarness(record('me'))
  core.start()
  for (let index = 0; index < others; index++) core.meet(`p${index}`)
  return core
}

function suspect(peerId: string, by: string): Fact {
  return { kind: 'suspect', accusation: { peerId, inc: 1, rev: 0, by, age: 0 } }
}

function refuteMany(core: CoreHarness, count: number): void {
  for (let index = 1; index <= count; index++) {
    core.learn([suspect(`p${index}`, 'p0')])
    core.learn([recordFact(`p${index}`, { rev: 1 })])
  }
}

const probesInTwoRounds = (core: CoreHarness): number => sent(core.pass(2 * probe.interval), 'probe').length

test('many refutations slow the probes of a large mesh, until they have stopped', () => {
  const core = rootAmong(30)
  const usual = probesInTwoRounds(core)
  refuteMany(core, 16)
  expect(probesInTwoRounds(core)).toBeLessThanOrEqual(usual / 2)
  core.pass(30_000)
  expect(probesInTwoRounds(core)).toBe(usual)
})

test('they give the next suspect more time', () => {
  const timeoutAfter = (refutations: number): number => {
    const core = rootAmong(30)
    refuteMany(core, refutations)
    core.learn([suspect('p20', 'p0')])
    return core.state.liveness.suspicions.get('p20')!.deadline - core.now
  }
  expect([0, 1, 16].map(timeoutAfter)).toEqual([suspicion.max, suspicion.max, 4 * suspicion.max])
})

test('they change nothing in a small mesh', () => {
  const core = rootAmong(17)
  const usual = probesInTwoRounds(core)
  refuteMany(core, 16)
  expect(probesInTwoRounds(core)).toBe(usual)
})
