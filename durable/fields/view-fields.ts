// Computes fields from a user's views, and finds those that a view cannot give. For example, `paidAt !== null` is true
// of every view without `paidAt`.
//
// A comparison with the stored field would be exact, but each refusal would then reveal a hidden value. So this file never
// sees a stored state. It traces what `fields` misses in the view, and tries sample values there.
import { isDeepStrictEqual } from 'node:util'
import { copyValue } from '../../rpc/codec/codec.ts'
import type { Kind } from '../kind/kind.ts'
import type { RunState } from '../kind/run-state.ts'
import { NULL_TEXT, tryFieldText } from './field-text.ts'

const SAMPLES = [undefined, null, true, false, 0, 1, -1, 'a', new Date(0), new Date('2100-01-01'), [], ['a']]
const LITERAL = /(["'`])(.*?)\1|\b\d[\d_.e]*/g
/** The constants of `fields` that become samples, and the properties of one view that get them. */
const MAX_LITERALS = 64
const MAX_PROBED_PATHS = 64

type PropertyPath = readonly string[]
type Container = Readonly<Record<string, unknown>>

/**
 * - `given`: the view has what the field is made of.
 * - `absent`: the view lacks that, and the field is null, as the user would expect.
 * - `lacking`: the view lacks that, and the field has a made-up value, or is computed from incomplete elements of a list.
 * - `unknown`: no sample has changed the field, as when it compares a property with an imported constant.
 */
type Verdict = 'given' | 'absent' | 'lacking' | 'unknown'

/** Lasts for one query of one user. */
export class ViewFields {
  readonly #fields: (view: unknown) => Readonly<Record<string, unknown>>
  readonly #view: (state: unknown) => unknown
  readonly #initial: unknown
  readonly #samples: readonly unknown[]
  /** The fields in doubt, by their names and what the views have hidden. */
  readonly #doubts = new Map<string, string>()
  readonly #settled = new Set<string>()

  constructor(kind: Kind, user: string) {
    const isRun = kind.workflow !== undefined
    this.#fields = isRun ? (view) => ({ user: (view as RunState).user }) : (view) => kind.fields!(view)
    // A view may change its argument.
    this.#view = (state) => kind.view!(copyValue(state, 'state'), user)
    this.#initial = isRun ? {} : kind.initial()
    this.#samples = [...SAMPLES, user, ...literalsOf(String(kind.fields))]
  }

  /** A field's text. A value that no field can have counts as null. @throws what `fields` throws */
  textOf(view: unknown, name: string): string {
    return tryFieldText(this.#fields(view)[name]) ?? NULL_TEXT
  }

  /** A field that the views so far have not been shown to give. A later view may still show that. */
  get doubtful(): string | undefined {
    return this.#doubts.values().next().value
  }

  /** Returns false if a field's text for this view is made up. Otherwise it updates {@link doubtful}. */
  check(view: unknown, name: string, text: string): boolean {
    const isShown = text !== NULL_TEXT && text === tryFieldText(valueAt(view, [name]))
    const { reads, hidden } = isShown ? { reads: [], hidden: [] } : this.#trace(view)
    const verdict = this.#judge(view, name, reads, hidden)
    // Any view that gives the field confirms a null. Other values need such a view that hides the same properties.
    const ofShape = [name, ...hidden.map(patternOf)].join('\n')
    const doubt = text === NULL_TEXT ? name : ofShape
    if (verdict === 'given') this.#settle([name, ofShape])
    else if (!this.#settled.has(doubt)) this.#doubts.set(doubt, name)
    return verdict !== 'lacking'
  }

  #settle(doubts: readonly string[]): void {
    for (const doubt of doubts) {
      this.#settled.add(doubt)
      this.#doubts.delete(doubt)
    }
  }

  /** The properties that `fields` reads of a view, and those among them that the view hides. */
  #trace(view: unknown): { reads: PropertyPath[]; hidden: PropertyPath[] } {
    if (!isContainer(view)) return { reads: [], hidden: isContainer(this.#initial) ? [[]] : [] }
    const reads = traceReads(view, (traced) => attempt(() => this.#fields(traced)))
    const gaps = distinctPaths(reads.filter((path) => this.#isGap(view, path)))
    return { reads, hidden: gaps.filter((path) => !this.#passesOn(view, path, gaps)) }
  }

  #judge(view: unknown, name: string, reads: readonly PropertyPath[], hidden: readonly PropertyPath[]): Verdict {
    if (hidden.length === 0) return 'given'

    // `fields` computes all at once, so what it misses may be for another field.
    const filled = hidden.reduce<unknown>((whole, path) => withValueAt(whole, path, 1), view)
    const missed = hidden.filter((path) => this.#dependsOn(view, name, path) || this.#dependsOn(filled, name, path))
    const used = distinctPaths(reads)
      .values()
      .filter((path) => !leadsTo(path, hidden) && this.#dependsOn(view, name, path))
    if (missed.length === 0) return used.next().done === true ? 'unknown' : 'given'
    // A function that is written for both shapes falls back on a property that only views have.
    if (used.some((path) => this.#isComputed(view as object, path))) return 'given'
    return this.textOf(view, name) === NULL_TEXT && !missed.flat().some(isIndex) ? 'absent' : 'lacking'
  }

  /** Whether a property is missing, or has another type than in the initial state. */
  #isGap(view: unknown, path: PropertyPath): boolean {
    const [value, initial = null] = [valueAt(view, path), valueAt(this.#initial, path)]
    return value === undefined || (initial !== null && typeof value !== typeof initial)
  }

  /** Whether `view` would show a property as it is, so that the state itself must have the gap. */
  #passesOn(view: object, path: PropertyPath, gaps: readonly PropertyPath[]): boolean {
    const isExpected = (key: string): boolean => key in view || gaps.some(([first]) => first === key)
    return this.#trials(view, path).some(
      // With further properties, `view` has taken another branch than for the real state.
      ({ shown, isKept }) => isKept && Object.keys(shown).every(isExpected),
    )
  }

  #isComputed(view: object, path: PropertyPath): boolean {
    if (valueAt(this.#initial, path.slice(0, 1)) !== undefined) return false
    const trials = [...this.#trials(view, path)]
    return trials.length > 0 && !trials.some(({ isKept }) => isKept)
  }

  /** Calls `view` on states that resemble a view, with a sample at a path. */
  *#trials(view: object, path: PropertyPath): Generator<{ shown: object; isKept: boolean }> {
    const state = Array.isArray(view) ? view : { ...(this.#initial as object), ...view }
    for (const sample of ['a', new Date(1)]) {
      const shown = attempt(() => this.#view(withValueAt(state, path, sample)))
      if (isContainer(shown)) yield { shown, isKept: isDeepStrictEqual(valueAt(shown, path), sample) }
    }
  }

  #dependsOn(view: unknown, name: string, path: PropertyPath): boolean {
    const before = attempt(() => this.textOf(view, name))
    if (before === undefined) return false
    return this.#samples.some(
      (sample) => (attempt(() => this.textOf(withValueAt(view, path, sample), name)) ?? before) !== before,
    )
  }
}

/** The constants with which a function may compare a property. */
function literalsOf(source: string): unknown[] {
  const literals = source.matchAll(LITERAL).flatMap(([whole, , text]): unknown[] => {
    const number = Number(whole.replaceAll('_', ''))
    return text === undefined ? [number, number + 1] : [text, [text]]
  })
  return literals.take(2 * MAX_LITERALS).toArray()
}

/** The first element of a list stands for the others. */
function distinctPaths(paths: readonly PropertyPath[]): PropertyPath[] {
  const groups = Map.groupBy(paths, patternOf)
  return Array.from(groups.values(), ([first]) => first!).slice(0, MAX_PROBED_PATHS)
}

function patternOf(path: PropertyPath): string {
  return path.map((key) => (isIndex(key) ? '0' : key)).join('\0')
}

function isIndex(key: string): boolean {
  return /^\d+$/.test(key)
}

function leadsTo(path: PropertyPath, others: readonly PropertyPath[]): boolean {
  return others.some((other) => path.every((key, at) => key === other[at]))
}

function attempt<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch {
    // The sample does not suit the user's code, so it shows nothing.
    return undefined
  }
}

function valueAt(value: unknown, path: PropertyPath): unknown {
  return path.reduce((part, key) => (part as Container | null | undefined)?.[key], value)
}

/** Copies only the objects on the path. */
function withValueAt(whole: unknown, [key, ...rest]: PropertyPath, value: unknown): unknown {
  if (key === undefined) return value
  return Object.assign(shallowCopy(whole), { [key]: withValueAt(valueAt(whole, [key]), rest, value) })
}

/** Returns the paths that a function reads of a value, also those that the value lacks. */
function traceReads(value: unknown, read: (traced: unknown) => void): PropertyPath[] {
  const paths = new Map<string, PropertyPath>()
  const trace = (part: unknown, path: PropertyPath): unknown => {
    if (!isContainer(part)) return part
    const get = (_: object, key: string | symbol): unknown => {
      const found: unknown = Reflect.get(part, key)
      if (typeof key === 'symbol' || typeof found === 'function') return found
      const inner = [...path, key]
      paths.set(inner.join('\0'), inner)
      return trace(found, inner)
    }
    // A frozen target would allow no proxies of its properties.
    return new Proxy(shallowCopy(part), { get, has: (_, key) => get(part, key) !== undefined || key in part })
  }
  read(trace(value, []))
  return [...paths.values()]
}

function isContainer(value: unknown): value is Container {
  return Array.isArray(value) || Object.prototype.toString.call(value) === '[object Object]'
}

function shallowCopy(value: unknown): object {
  return Array.isArray(value) ? value.slice() : { ...(value as object) }
}
