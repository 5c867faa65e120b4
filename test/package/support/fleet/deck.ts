import { type Rng, shuffled } from '../../../simulator/rng.ts'

/** Returns a function that draws in a random order, and repeats nothing before it has drawn everything. */
export function deck<T>(random: Rng, cards: readonly T[]): () => T {
  let left: T[] = []
  return () => {
    if (left.length === 0) left = shuffled(random, cards)
    return left.pop()!
  }
}
