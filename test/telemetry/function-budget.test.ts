import { expect, test } from 'vitest'
import { FunctionBudget, MAX_SCRAPED_FUNCTIONS } from '../../telemetry/function-budget.ts'
import { MAX_MEASURED_FUNCTIONS } from '../../telemetry/metrics.ts'
import type { ActorReading } from '../../telemetry/reading.ts'
import { readingOf } from './support/reading.ts'

const busy = readingOf('', Object.fromEntries(Array.from({ length: 510 }, (_, i) => [`film#f${i}`, 1])))

function actor(id: string, functions: number): ActorReading {
  return { ...busy, id, stats: { ...busy.stats, functions: busy.stats.functions.slice(0, functions) } }
}

const crowd = Array.from({ length: MAX_SCRAPED_FUNCTIONS / MAX_MEASURED_FUNCTIONS - 1 }, (_, i) => actor(`${i}`, 510))

function shown(budget: FunctionBudget, readings: ActorReading[], isAlive = (_: string) => false): number[] {
  return budget.apply(readings, isAlive).map(({ stats }) => stats.functions.length)
}

test("an actor's new functions get series until the scrape is full", () => {
  const budget = new FunctionBudget()
  expect(shown(budget, [...crowd, actor('a', 100), actor('b', 100)]).slice(-3)).toEqual([500, 100, 100])
  expect(shown(budget, [...crowd, actor('a', 300), actor('b', 300)]).slice(-3)).toEqual([500, 300, 200])
})

test("an ended actor's room goes to new actors, but takes no function out of another's `*`", () => {
  const budget = new FunctionBudget()
  shown(budget, [...crowd, actor('a', 300), actor('b', 300)])
  expect(shown(budget, [...crowd, actor('b', 300), actor('c', 300)]).slice(-2)).toEqual([200, 300])
})

test('an actor that misses a scrape has the same series in the next', () => {
  const budget = new FunctionBudget()
  shown(budget, [...crowd, actor('late', 400)])
  shown(budget, [...crowd, actor('new', 400)], (id) => id === 'late')
  expect(shown(budget, [...crowd, actor('new', 400), actor('late', 400)]).slice(-2)).toEqual([100, 400])
})
