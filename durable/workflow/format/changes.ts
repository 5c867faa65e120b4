// Applies a workflow's `changes.removed` and `changes.renamed` to one run.
import { baseNameOf, nameOf, quoteName } from '../../kind/run-names.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import type { Operation } from './operation-types.ts'
import { awaitedNames, isDelayed, type Run } from './run.ts'

export function isRemoved({ removed }: Definition, id: string): boolean {
  return removed.size > 0 && (removed.has(baseNameOf(id)) || removed.has(nameOf(id)))
}

/** Whether a run waits in an operation that `changes` lists as removed. */
export function waitsForRemoved(definition: Definition, run: Run): boolean {
  return run.status === 'waiting' && !isDelayed(run) && isRemoved(definition, run.wait.id)
}

/** Returns a warning if a run has begun a removed wait, and an added wait takes its place. The time would count from zero again. */
export function describeNewWait(definition: Definition, { wait }: Run, next: Operation): string | undefined {
  if (wait === undefined || !isRemoved(definition, wait.id) || !definition.added.has(nameOf(next.id))) return undefined
  if (![wait, next].every(({ type }) => type === 'sleep' || type === 'receive')) return undefined
  const [old, name] = [quoteName(wait.id), quoteName(next.id)]
  const cure =
    wait.type === next.type
      ? `declare changes: { renamed: { ${old}: ${name} } } instead`
      : 'wait until a date that is computed from flow.now()'
  return `would wait anew, because the added ${name} takes the place of the removed ${old}. To count the time that has passed, ${cure}`
}

/** Stores at a run's start which names had left the code by then. */
export function storeOldNames({ oldNames }: Definition, run: Run): void {
  if (oldNames.length > 0) run.oldNames = oldNames
  else if (run.oldNames !== undefined) delete run.oldNames
}

/** Whether the code had an operation of this name when a run started. */
export function predates(run: Run, oldName: string): boolean {
  return run.oldNames?.includes(oldName) !== true
}

/** Lets a signal end a wait that has begun under the signal's former name. */
export function awaitNewName({ formerNames }: Definition, run: Run, name: string): void {
  const awaited = awaitedNames(run.wait)
  if (awaited.includes(name) || formerNames.get(name)?.some((old) => awaited.includes(old)) !== true) return
  run.wait = { ...run.wait!, names: [...awaited, name] }
}
