import type { ActorVitals } from '../../observe.ts'
import { readEntities } from '../../telemetry/read-entities.ts'

/** What a replica says of its store. The texts are not escaped yet. */
export interface StoreReport {
  /** Names the store. Undefined if the vitals list no kind. */
  readonly store: string | undefined
  readonly problem: string | undefined
  readonly warnings: readonly string[]
}

/** An actor has one store, but its vitals repeat that store's texts for each kind. */
export function storeReport(vitals: Pick<ActorVitals, 'entities'>): StoreReport {
  const kinds = readEntities(vitals)
  return {
    store: kinds[0]?.store,
    problem: kinds.find(({ storeProblem }) => storeProblem !== undefined)?.storeProblem,
    warnings: [...new Set(kinds.flatMap(({ storeWarnings = [] }) => storeWarnings))],
  }
}
