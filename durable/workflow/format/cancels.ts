// Finds the cancel that reaches an operation: that of its run, or of a nursery around it.
import { baseNameOf } from '../../kind/run-names.ts'
import type { Cancel } from '../../kind/run-requests.ts'
import { nurseryOf, type OpenNursery, type Run, RUN_SCOPE } from './run.ts'

const CAUSES = {
  failure: 'a child has failed',
  timeout: 'its time is over',
  winner: 'a child has won its race',
  body: 'its block has failed, or has left the code',
} as const

/** Whether any of these scopes is cancelled. */
export function isCancelled(run: Run, scopes: readonly string[]): boolean {
  return scopes.some((scope) => (scope === RUN_SCOPE ? run.cancel : nurseryOf(run, scope)?.cause) !== undefined)
}

/** The cancel of the outermost of these scopes that has one. */
export function cancelOf(run: Run, scopes: readonly string[], workflow: string): Cancel | undefined {
  for (const scope of scopes) {
    if (scope === RUN_SCOPE && run.cancel !== undefined) return run.cancel
    const cause = nurseryOf(run, scope)?.cause
    if (cause !== undefined) return { by: `the nursery '${baseNameOf(scope)}' of ${workflow}`, why: CAUSES[cause] }
  }
  return undefined
}

/** The cancel that a nursery's children get, if any. */
export function cancelOfChildren(run: Run, nursery: OpenNursery, workflow: string): Cancel | undefined {
  const cancel = cancelOf(run, nursery.scopes, workflow)
  if (cancel !== undefined || nursery.hasCancelledChildren !== true) return cancel
  return { by: `the nursery '${baseNameOf(nursery.id)}' of ${workflow}`, why: 'its block has called cancel()' }
}
