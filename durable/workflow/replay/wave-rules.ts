// The order in which the code gets the answers of a wave, and what its shields then wait for. steps.ts applies these rules.
// Waves that were stored under another order mark, or under none, have theirs in older-orders.ts.
import { type GroupStep, hasFailed } from './group-step.ts'
import type { PromiseWatch } from './promise-watch.ts'

/** Steps that are answered in one microtask. The code reacts to each part before it gets the next. */
export type Part = readonly GroupStep[]

export interface WaveFacts {
  /** Whether the wave's group had several steps. */
  readonly hasBranches: boolean
  readonly hasFailure: boolean
  /** Whether one of the failures is a `Cancelled`. */
  readonly isCancelled: boolean
}

export interface WaveRules {
  /** Splits a wave into its parts. Without this, the wave is answered at once, and its failures may be held. */
  readonly partsOf?: (wave: readonly GroupStep[]) => Part[]
  /** Whether the order of the parts may decide a race, which must then be fair. */
  readonly mayDecideRace: (wave: readonly GroupStep[]) => boolean
  /** Whether a stored group has the phase `yielding` also without a failure. */
  readonly alwaysYields: boolean
  /** Whether a shield that the code calls after this wave must wait. @param holdsAny whether anything is held already */
  readonly holdsNewShields: (wave: WaveFacts, holdsAny: boolean) => boolean
  /** Whether this wave counts towards those for which a shield inside a branch waits. */
  readonly countsForShields: (watch: PromiseWatch) => boolean
  /** Whether held shields begin before the next group, if a cancel leaves that without effect. */
  readonly skipsCancelledGroup: boolean
}

/**
 * Answers the steps one at a time, in the order of their ends. Outside a race, the first failure comes together with all
 * that ended after it, so that a `catch` knows what it has to undo.
 */
export const BY_ENDS: WaveRules = {
  partsOf(wave) {
    const byEnd = wave.toSorted((a, b) => positionOf(a) - positionOf(b))
    const failureAt = byEnd.findIndex(hasFailed)
    if (failureAt === -1 || byEnd.some(isInRace)) return oneAtATime(byEnd)
    return [...oneAtATime(byEnd.slice(0, failureAt)), byEnd.slice(failureAt)]
  },
  mayDecideRace: () => true,
  alwaysYields: true,
  holdsNewShields: ({ hasBranches, hasFailure }, holdsAny) => hasBranches || hasFailure || holdsAny,
  countsForShields: (watch) => watch.hasUsedCombinator,
  skipsCancelledGroup: true,
}

export function oneAtATime(steps: readonly GroupStep[]): Part[] {
  return steps.map((step) => [step])
}

/** The index of a step's entry in the journal. A result that is not stored comes first. */
export function positionOf({ result }: GroupStep): number {
  return result!.position ?? 0
}

function isInRace({ result }: GroupStep): boolean {
  const [, , , isRace] = result!.group ?? []
  return isRace === true
}
