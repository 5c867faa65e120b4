import { expect, test } from 'vitest'
import { fixedSeeds } from '../../support/seeds.ts'
import { simulate } from './simulation.ts'

test('once the faults stop, exactly the right hosts run the newest good release', () => {
  const counts = simulate(fixedSeeds(300, 0), 300)
  const steps = [
    'run: behind',
    'run: revert',
    'run: keep',
    'stop: undeployed',
    'stop: revert',
    'join',
    'retire',
    'forget',
  ]
  const events = [
    'failed trial',
    'refused order',
    'rollback passed',
    'rollback ended early',
    'ends running',
    'ends undeployed',
  ]
  expect([...steps, ...events].filter((event) => (counts[event] ?? 0) < 10)).toEqual([])
})

test('a rollback spreads although its command is killed and its only host is undeployed', () => {
  expect(simulate([427_003], 300)['ends running']).toBe(1)
})

test('a first deploy that is about to pass is not lost to a second one that fails', () => {
  expect(simulate([249_752], 60)).toMatchObject({ 'refused order': 1, 'ends running': 1 })
})

test('surplus hosts retire once the last holder has started', () => {
  expect(simulate([206_000], 300)['ends running']).toBe(2)
})
