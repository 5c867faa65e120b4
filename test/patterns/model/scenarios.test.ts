import { expect, test } from 'vitest'
import { allCombinations, type Combination, pairwiseCombinations } from './support/scenarios.ts'

function pairsOf(combinations: readonly Combination[]): Set<string> {
  const choices = combinations.map((combination) => Object.values(combination) as string[])
  return new Set(choices.flatMap((all) => all.flatMap((one) => all.map((other) => `${one} and ${other}`))))
}

test('the calls before a release have each pair of choices that the whole model has', () => {
  expect(pairsOf(pairwiseCombinations())).toEqual(pairsOf(allCombinations()))
})
