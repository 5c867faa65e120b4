import type { PlanOptions } from '../plan.ts'
import type { Mutation } from './load-mutant.ts'
import type { Scenario } from './scenarios.ts'

/** A rule, how to turn it off, and a plan whose seeds notice. */
export interface KnownMutation extends Mutation {
  /** What is run with it; all faults of liveness mode among invited machines when left out. */
  readonly plan?: Omit<PlanOptions, 'seed'>
  /** A run made for this rule, instead of a plan. */
  readonly scenario?: Scenario
  /** The first seed that notices; undefined where the core has changed since, so that a search has to find one anew. */
  readonly seed: number | undefined
}
