// The types of queries and of erasing. Pages use them too, so this file imports nothing from Node.
import type { PointInTime } from '../../node/scopes/times.ts'

/** What a kind's `fields` may return for a name. `undefined` counts as null. Numbers must be finite, and dates valid. */
export type FieldValue = string | number | boolean | PointInTime | null

/** The fields of a kind whose type does not list them. */
// oxlint-disable-next-line typescript/no-explicit-any
export type AnyFields = Record<string, any>

/**
 * Conditions on one field, which must all hold. A bound matches only values of its own type, so never null. Strings are
 * compared by their code points.
 */
export interface FieldComparison<Value> {
  readonly gt?: NonNullable<Value>
  readonly gte?: NonNullable<Value>
  readonly lt?: NonNullable<Value>
  readonly lte?: NonNullable<Value>
  /** Up to 10,000 values, of which the field equals one. */
  readonly in?: readonly Value[]
  /** A value, or a list of up to 10,000, of which the field equals none. A field that is null matches, unless null is given. */
  readonly not?: Value | readonly Value[]
}

type Stored<Value> = Value extends undefined ? null : Value extends PointInTime ? PointInTime : Value

/** Options for `count`, and part of those for `list`. */
export interface EntityFilter<Fields = AnyFields> {
  /** Only keys that begin with this. Giving `undefined` is an error, so that a missing tenant cannot select all tenants. Default: all. */
  readonly prefix?: string | undefined
  /**
   * Only entities whose fields equal these values, or meet these comparisons. A value that is `undefined` is an error, so
   * that a missing tenant cannot select all tenants. Default: all.
   */
  readonly where?:
    | { readonly [Name in keyof Fields]?: Stored<Fields[Name]> | FieldComparison<Stored<Fields[Name]>> }
    | undefined
}

/** Options for a `list` that filters, sorts or pages. */
export interface EntityQuery<Fields = AnyFields> extends EntityFilter<Fields> {
  /** Only keys that come after this one. Default: from the first. */
  readonly after?: string | undefined
  /**
   * The fields to sort by, the most important first. Ascending, null comes first, and then booleans, dates, numbers and
   * strings. Equal entities are sorted by key, in the direction of the last field. Default: by ascending key.
   */
  readonly orderBy?: { readonly [Name in keyof Fields]?: 'asc' | 'desc' } | undefined
  /** The most entities to yield. Default: no limit. */
  readonly limit?: number | undefined
  /** Continues after the entity that came with this cursor. It needs the same `orderBy`. Default: from the first. */
  readonly cursor?: string | undefined
}

/** One result of a query. */
export interface FoundEntity<State> {
  readonly key: string
  readonly state: State
  /** Give it as the option `cursor` to get the next page. It is safe in a URL, but shows the key and the sorted fields. */
  readonly cursor: string
}

/** Options for `erase`. Give exactly one. */
export interface EraseOptions {
  /** All keys that begin with this text, which must not be empty. Default: none. */
  readonly prefix?: string
  /** Exactly this key. Default: none. */
  readonly key?: string
  /** If true, every key of the kind. Default: false. */
  readonly all?: boolean
}

/** What an `erase` has removed. If its replica died meanwhile, it has removed more. */
export interface Erased {
  readonly entities: number
  /** Timers and sends. */
  readonly timers: number
  /** Stored results of calls. */
  readonly results: number
}
