// Matches the operations that the code asks for with those that a run has done.
import { baseNameOf, nameOf } from '../kind/run-names.ts'
import type { Definition } from '../kind/workflow-definition.ts'
import type { Journal, OperationEntry } from './journal.ts'
import type { Wait } from './run.ts'

export type Match =
  | { readonly type: 'recorded'; readonly entry: OperationEntry }
  | { readonly type: 'added'; readonly value: unknown }
  | { readonly type: 'misfit'; readonly problem: string }
  | { readonly type: 'new' }

/** A run does new work only once the code has used its whole journal. A wait that has begun counts as part of that. */
export class Replay {
  readonly #journal: Journal
  readonly #definition: Definition
  readonly #unused: Set<string>

  constructor(definition: Definition, journal: Journal, wait: Wait | undefined) {
    const { removed } = definition
    const ids = [...journal.operations.keys(), ...(wait === undefined ? [] : [wait.id])]
    this.#journal = journal
    this.#definition = definition
    this.#unused = new Set(ids.filter((id) => !removed.has(baseNameOf(id)) && !removed.has(nameOf(id))))
  }

  match(type: OperationEntry['type'], id: string): Match {
    const entry = this.#journal.take(id)
    const isKnown = this.#unused.delete(id)
    if (entry?.type === type) return { type: 'recorded', entry }
    if (entry !== undefined) {
      const problem = `the code makes a ${type} of '${id}', which was a ${entry.type} in this run: give it another name`
      return { type: 'misfit', problem }
    }
    if (this.#unused.size === 0) return { type: 'new' }
    const { added } = this.#definition
    const mayBeNew = !isKnown && type !== 'join'
    if (mayBeNew && added.has(nameOf(id))) return { type: 'added', value: added.get(nameOf(id)) }
    const adding = mayBeNew
      ? `If '${nameOf(id)}' is new, declare changes: { added: { ${quote(id)}: valueForOldRuns } }. `
      : ''
    return { type: 'misfit', problem: this.#describe(`asks for '${id}'`, adding) }
  }

  /** Why the function must not end now, if it must not. @param how such as `returns` */
  refuseEnd(how: string): string | undefined {
    return this.#unused.size === 0 ? undefined : this.#describe(how, '')
  }

  #describe(what: string, adding: string): string {
    const [unused = ''] = this.#unused
    const removing = `If '${nameOf(unused)}' has left the code, declare changes: { removed: [${quote(unused)}] }`
    return `the code ${what}, but has not reached '${unused}' of this run. ${adding}${removing}`
  }
}

function quote(id: string): string {
  return `'${nameOf(id).replace(/['\\]/g, '\\$&')}'`
}
