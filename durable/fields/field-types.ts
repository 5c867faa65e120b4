// A column of the SQL view has the type of its field's values, or is text if they have several.
import type { Store } from '../store/store.ts'
import { chooseIndex } from './choose-index.ts'
import type { Declaration } from './declaration.ts'
import { NULL_TEXT, rangeOfType } from './field-text.ts'
import type { FieldValues, KindFields } from './kind-fields.ts'
import { wholeKind } from './stale-rows.ts'

/** What one replica knows of the types of a kind's fields, beyond their declaration. A type is its first letter. */
export class FieldTypes {
  readonly #fields: KindFields
  readonly #onChange: () => void
  /** Each map has the letters of types, by field. */
  #declared = new Map<string, string>()
  readonly #added = new Map<string, string>()
  readonly #removed = new Map<string, string>()
  /**
   * The types for which the last review found no row. They are checked again, because another replica may have stored
   * one before it heard of the removal.
   */
  #lastRemoved = new Map<string, string>()

  /** @param onChange called when the declaration needs a change */
  constructor(fields: KindFields, onChange: () => void) {
    this.#fields = fields
    this.#onChange = onChange
  }

  get needsReview(): boolean {
    return this.#lastRemoved.size > 0 || this.#declared.values().some((types) => types.length > 1)
  }

  record(values: FieldValues): void {
    for (const name of this.#fields.names) this.#recordType(name, values[name]![0]!)
  }

  /** Returns the declaration with what this replica knows. */
  applyTo(declaration: Declaration): Declaration {
    const fields = declaration.fields.map((field) => {
      const kept = without(field.seen, this.#removed.get(field.name))
      const types = new Set(kept + (this.#added.get(field.name) ?? ''))
      return { ...field, seen: [...types].toSorted().join('') }
    })
    return { ...declaration, fields }
  }

  /** Takes the stored declaration of this replica's version, and forgets what that says already. */
  follow({ fields }: Declaration): void {
    this.#declared = new Map(fields.map(({ name, seen }) => [name, seen]))
    for (const { name, seen } of fields) {
      this.#added.set(name, without(this.#added.get(name) ?? '', seen))
      if (without(seen, this.#removed.get(name)) === seen) this.#removed.delete(name)
    }
  }

  /** Remembers the known types while other code owns the declaration, because that code's declaration drops them. */
  keep(): void {
    for (const [name, types] of this.#declared) this.#added.set(name, types + (this.#added.get(name) ?? ''))
    this.#declared.clear()
  }

  /** Looks for a row of each type of the mixed fields. Without an index, it may read all rows. @throws StoreFailed */
  async review(store: Store, version: number): Promise<void> {
    const removed = new Map<string, string>()
    for (const [name, declared] of this.#declared) {
      const types = new Set(declared + (this.#lastRemoved.get(name) ?? ''))
      if (types.size < 2) continue
      let present = ''
      for (const type of types) if (await this.#hasRowOfType(store, version, name, type)) present += type
      for (const type of present) this.#recordType(name, type)
      const absent = without(declared, present)
      if (absent !== '') removed.set(name, absent)
    }
    this.#lastRemoved = removed
    for (const [name, absent] of removed) this.#removed.set(name, absent)
    if (removed.size > 0) this.#onChange()
  }

  #recordType(name: string, type: string): void {
    if (type === NULL_TEXT || this.#declared.get(name)?.includes(type) === true) return
    const added = this.#added.get(name) ?? ''
    if (added.includes(type)) return
    this.#added.set(name, added + type)
    this.#onChange()
  }

  /** Looks only at current rows. The repair records the types of stale rows. */
  async #hasRowOfType(store: Store, version: number, field: string, type: string): Promise<boolean> {
    const { name, indexes } = this.#fields.kind
    const query = { ...wholeKind(name, version), where: [{ field, ...rangeOfType(type) }], order: [], limit: 1 }
    const index = chooseIndex(indexes, { ...query, prefix: `${name}/` })
    const order = index === undefined ? [] : [{ field, isDescending: false }]
    const { rows } = await store.queryByFields!({ ...query, index, order })
    return rows.length > 0
  }
}

function without(types: string, others: string = ''): string {
  return types.replaceAll(/./g, (type) => (others.includes(type) ? '' : type))
}
