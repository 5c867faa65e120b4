// An added operation in the place of a removed operation may be the same work under a new name. This file finds such pairs,
// so that a run does not repeat the effect.
import { nameOf, numberOf, operationId, quoteName } from '../../kind/run-names.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import { isRemoved, predates } from '../format/changes.ts'
import type { Journal, OperationEntry } from '../format/journal.ts'
import { nurseryOf, type Run, waitsOf } from '../format/run.ts'

type Named = Pick<OperationEntry, 'type' | 'id'>

/** A removed operation that an added operation would directly follow. */
export interface Replaced {
  readonly isFinished: boolean
  /** The end of the warning's sentence, which names both operations and the cure. */
  readonly advice: string
}

export class Replacements {
  readonly #definition: Definition
  /** The positions of the stored operations, by id. */
  readonly #positions: ReadonlyMap<string, number>
  /** The removed operations with effects, by type and number. */
  readonly #removed = new Map<string, { id: string; position: number; isFinished: boolean }>()
  /** The position of the last operation that the code has gone past. */
  #passed = -1

  constructor(definition: Definition, journal: Journal, run: Run) {
    const stored = [...journal.operations.values()]
    this.#definition = definition
    this.#positions = new Map(stored.map(({ id }, position) => [id, position]))
    for (const [position, entry] of stored.entries())
      if (!('error' in entry) && nurseryOf(run, entry.id) === undefined) this.#addIfRemoved(entry, position, true)
    // An operator's retry says that the added operation may run.
    if (run.confirmedProgress === run.progress) return
    for (const operation of this.#begunIn(run, stored)) this.#addIfRemoved(operation, stored.length, false)
  }

  markPassed(id: string): void {
    this.#passed = Math.max(this.#passed, this.#positions.get(id) ?? Infinity)
  }

  /** Returns the removed operation that a new operation may repeat if it begins now. */
  find(operation: Named): Replaced | undefined {
    const removed = this.#removed.get(keyOf(operation))
    if (removed === undefined || removed.position < this.#passed) return undefined
    if (!this.#definition.added.has(nameOf(operation.id))) return undefined
    const [old, name] = [quoteName(removed.id), quoteName(operation.id)]
    const advice = `the removed ${old} in the place of the added ${name}. If they are the same, declare changes: { renamed: { ${old}: ${name} } } instead`
    return { isFinished: removed.isFinished, advice }
  }

  /** The operations that may have begun. An interrupted step leaves no entry, so it may be the next step of any removed name. */
  #begunIn(run: Run, stored: readonly Named[]): Named[] {
    const open = run.nurseries.map(({ id }) => ({ type: 'nursery', id }) as const)
    const names = run.crashes + run.stops > 0 ? [...this.#definition.removed].filter((name) => predates(run, name)) : []
    const counts = Map.groupBy(stored, ({ id }) => nameOf(id))
    const interrupted = names.map(
      (name) => ({ type: 'step', id: operationId(name, (counts.get(name)?.length ?? 0) + 1) }) as const,
    )
    return [...waitsOf(run).filter(({ type }) => type === 'step'), ...open, ...interrupted]
  }

  #addIfRemoved(operation: Named, position: number, isFinished: boolean): void {
    const { type, id } = operation
    const hasEffects = type === 'step' || type === 'nursery' || type === 'start'
    if (hasEffects && isRemoved(this.#definition, id)) this.#removed.set(keyOf(operation), { id, position, isFinished })
  }
}

function keyOf({ type, id }: Named): string {
  return `${type} ${numberOf(id)}`
}
