// Applies a workflow's `changes.removed` and `changes.renamed` to one run.
import { baseNameOf, nameOf } from '../kind/run-names.ts'
import type { Definition } from '../kind/workflow-definition.ts'
import { awaitedNames, isDelayed, type Run } from './run.ts'

export function isRemoved({ removed }: Definition, id: string): boolean {
  return removed.size > 0 && (removed.has(baseNameOf(id)) || removed.has(nameOf(id)))
}

/** Whether a run waits for something that has left the code. */
export function waitsInVain(definition: Definition, run: Run): boolean {
  return run.status === 'waiting' && !isDelayed(run) && isRemoved(definition, run.wait.id)
}

/** Stores at a run's start which names had left the code by then. */
export function noteOldNames({ oldNames }: Definition, run: Run): void {
  if (oldNames.length > 0) run.oldNames = oldNames
  else if (run.oldNames !== undefined) delete run.oldNames
}

/** Whether the code had an operation of this name when a run started. */
export function predates(run: Run, oldName: string): boolean {
  return run.oldNames?.includes(oldName) !== true
}

/** Lets a signal end a wait that has begun under the signal's former name. Returns whether it has changed the wait. */
export function awaitNewName({ formerNames }: Definition, run: Run, name: string): boolean {
  const awaited = awaitedNames(run.wait)
  if (awaited.includes(name) || formerNames.get(name)?.some((old) => awaited.includes(old)) !== true) return false
  run.wait = { ...run.wait!, names: [...awaited, name] }
  return true
}
