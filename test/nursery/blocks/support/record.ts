// Reads what the witness has recorded.
import { readFileSync } from 'node:fs'
import type { Fact, TimedFact } from '../fixtures/witness.ts'

/** A fact, with its place in the order of events. */
export type Entry<Kind extends Fact['kind'] = Fact['kind']> = TimedFact & {
  readonly kind: Kind
  readonly order: number
}

export class WitnessRecord {
  readonly entries: readonly Entry[]
  readonly #byKind: ReadonlyMap<string, Entry[]>

  constructor(file: string) {
    // The last line is empty, or is still being written.
    const lines = readFileSync(file, 'utf8').split('\n').slice(0, -1)
    this.entries = lines.map((line, order) => ({ ...(JSON.parse(line) as TimedFact), order }))
    this.#byKind = Map.groupBy(this.entries, ({ kind }) => kind)
  }

  all<Kind extends Fact['kind']>(kind: Kind): readonly Entry<Kind>[] {
    return (this.#byKind.get(kind) ?? []) as Entry<Kind>[]
  }

  find<Kind extends Fact['kind']>(kind: Kind, id: number): Entry<Kind> | undefined {
    return this.all(kind).find((entry: Entry) => 'id' in entry && entry.id === id)
  }

  /** `Infinity` if it has not happened. */
  orderOf(kind: Fact['kind'], id: number): number {
    return this.find(kind, id)?.order ?? Infinity
  }

  wasKilled(actor: string | undefined, before = Infinity): boolean {
    return this.all('killed').some((kill) => kill.actor === actor && kill.order < before)
  }

  /** The facts and log lines about these ids. */
  about(ids: readonly number[]): Entry[] {
    return this.entries.filter((entry) =>
      entry.kind === 'logged' ? ids.some((id) => names(entry.line, id)) : 'id' in entry && ids.includes(entry.id),
    )
  }
}

/** Whether a log line names the function or the nursery with this id. */
export function names(line: string, id: number): boolean {
  return new RegExp(`(call|stream|context|nursery)-${id}-`).test(line)
}
