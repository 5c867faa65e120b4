// What queries need of a store. A store sees each field as a text, which it compares by its UTF-8 bytes and need not
// understand. docs/internals/store-format.md says how values become such texts.

/** The paths, or other texts, with `from <= text < to`. */
export interface TextRange {
  readonly from: string
  readonly to: string
}

/** The fields of one row. They last until the row changes. */
export interface StoredFields {
  /** Identifies the code that has computed them: an integer from 1 to 2^31 - 1. */
  readonly version: number
  /** By name. All rows of one kind and version have the same names. */
  readonly values: Readonly<Record<string, string>>
}

/** A field's text is one of a list, or lies in a range. */
export type FieldCondition = { readonly field: string } & ({ readonly in: readonly string[] } | TextRange)

/** Selects the rows of one kind that lie in a range of paths, have fields of this version, and meet all conditions. */
export interface StoreFilter extends TextRange {
  readonly kind: string
  readonly version: number
  readonly where: readonly FieldCondition[]
  /** Leaves out the rows that meet any of these. Only a store with `supportsNot` gets it. Default: none. */
  readonly not?: readonly FieldCondition[] | undefined
  /** The declared index that suits best. It may not have been built yet, and never changes the answer. */
  readonly index?: readonly string[] | undefined
  /** If set, the fields in use are the same in all versions, and a store may treat those of any version as current. */
  readonly acceptsAnyVersion?: boolean | undefined
}

/** Asks for one page of the rows that a filter selects. */
export interface StoreQuery extends StoreFilter {
  /** Equal rows are ordered by path, in the direction of the last entry. Without entries, paths ascend. */
  readonly order: readonly { readonly field: string; readonly isDescending: boolean }[]
  /** Only rows that come after this one. `values` has the fields of `order`. */
  readonly after?: { readonly path: string; readonly values: StoredFields['values'] } | undefined
  /** 0 to 1,000, unless the store has `supportsAnyLimit`. */
  readonly limit: number
  /** Only without `order` and `index`. A store may stop after so many rows, matching or not, and return a short page. */
  readonly maxScanned?: number | undefined
}

/** The fields of a kind as its code declares them. */
export interface FieldLayout {
  readonly kind: string
  /** Each with the type of its values so far, apart from null. */
  readonly fields: readonly {
    readonly name: string
    readonly type: 'string' | 'number' | 'boolean' | 'date' | 'mixed'
  }[]
  /** Each lists the names of its fields. */
  readonly indexes: readonly (readonly string[])[]
}

/** How a replica follows the work of `indexFields`. A store may ignore it. */
export interface IndexingOptions {
  /** Takes a sentence for `greenroom doctor` on what holds the work up, or undefined when that is over. Default: none. */
  readonly onWait?: ((why: string | undefined) => void) | undefined
}
