// Numbers the operations of one execution. A run goes on storing a renamed operation under the name that it had at the
// run's start. So its results, waits, attempts and idempotency keys all stay.
import { nameOf, operationId } from '../../kind/run-names.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import { predates } from './changes.ts'
import type { Journal } from './journal.ts'
import { type Run, waitsOf } from './run.ts'

export class OperationNames {
  readonly #formerNames: Definition['formerNames']
  /** By the names in the code, if any were renamed. */
  readonly #stored: ReadonlyMap<string, string> | undefined
  /** By stored name. */
  readonly #counts = new Map<string, number>()

  constructor({ formerNames }: Definition, journal: Journal, run: Run) {
    this.#formerNames = formerNames
    this.#stored = formerNames.size > 0 ? storedNames(formerNames, journal, run) : undefined
  }

  nextId(name: string): string {
    const stored = this.#stored?.get(name) ?? name
    const number = (this.#counts.get(stored) ?? 0) + 1
    this.#counts.set(stored, number)
    return operationId(stored, number)
  }

  /** The stored name of a child. That of `flow.call` has its nursery's name, and is renamed with it. */
  ofChild(nursery: string, child: string): string {
    const storedNursery = this.#stored?.get(nursery) ?? nursery
    const stored = this.#stored?.get(`${nursery}/${child}`)
    if (stored?.startsWith(`${storedNursery}/`) === true) return stored.slice(storedNursery.length + 1)
    return child === nursery ? storedNursery : child
  }

  /** The signals that end a receive, each with its name in the code. Senders may still use a former name. */
  ofSignals(names: readonly string[]): Map<string, string> {
    const former = names.flatMap((name) => this.#formerNames.get(name)?.map((old) => [old, name] as const) ?? [])
    return new Map([...former, ...names.map((name) => [name, name] as const)])
  }
}

function storedNames(formerNames: Definition['formerNames'], journal: Journal, run: Run): Map<string, string> {
  const ids = [...journal.operations.keys(), ...waitsOf(run).map(({ id }) => id)]
  const used = new Set(ids.map((id) => nameOf(id)))
  const names = new Map<string, string>()
  for (const [name, former] of formerNames) {
    // During a deploy, a run can start in one release and go on in the other.
    const stored = [name, ...former].find((one) => used.has(one)) ?? former.find((one) => predates(run, one))
    if (stored !== undefined) names.set(name, stored)
  }
  return names
}
