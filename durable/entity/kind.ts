import { InvalidArgument, NotExposed } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { EntityFunction, EntityOptions, EntityRetryOptions } from './entity-types.ts'
import { ENTITY_CALL_MS } from './protocol.ts'

/** A function's `retries`, with the defaults. */
export interface Retry {
  readonly attempts: number
  readonly timeoutMs: number
  /** A function's name. */
  readonly otherwise: string | undefined
}

/** An entry of `schedules`, with the defaults. */
export interface Schedule {
  /** The function's name. */
  readonly name: string
  readonly cron: string
  readonly timeZone: string
  readonly key: string
}

/** The kinds that this process has declared, by name. A new copy of a module replaces the old one. */
export const kinds: Map<string, Kind> = new Map()

/** A declared kind of entity. */
export class Kind {
  readonly name: string
  /** The `import.meta` of its module. */
  readonly meta: { readonly url: string }
  /** The group of the actors that serve it. */
  readonly group: string
  readonly functions: ReadonlyMap<string, EntityFunction<unknown>>
  readonly initial: () => unknown
  readonly migrations: readonly ((old: unknown) => unknown)[]
  readonly schedules: readonly Schedule[]
  readonly allow: EntityOptions<unknown>['allow']
  readonly view: EntityOptions<unknown>['view']
  /** By function, so that they also apply under its old name. */
  readonly #retries: ReadonlyMap<unknown, EntityRetryOptions<unknown> | undefined>
  readonly #names: ReadonlyMap<unknown, string>

  constructor(meta: Kind['meta'], name: string, functions: Kind['functions'], options: EntityOptions<unknown>) {
    this.name = name
    this.meta = meta
    this.group = groupOf(name)
    this.functions = functions
    this.initial = options.initial
    this.migrations = options.migrations ?? []
    this.allow = options.allow
    this.view = options.view
    this.#names = new Map([...functions].map(([key, fn]) => [fn, key]))
    this.#retries = new Map(Object.entries(options.retries ?? {}).map(([key, retry]) => [functions.get(key), retry]))
    this.schedules = Object.entries(options.schedules ?? {}).map(([functionName, schedule]) => {
      const { cron, timeZone = 'UTC', key = functionName } = schedule!
      return { name: functionName, cron, timeZone, key }
    })
  }

  retryOf(name: string): Retry {
    const {
      attempts = Infinity,
      timeoutMs = ENTITY_CALL_MS,
      otherwise,
    } = this.#retries.get(this.functions.get(name)) ?? {}
    return { attempts, timeoutMs, otherwise: this.#names.get(otherwise) }
  }

  /** @throws NotExposed if the function is not one of this kind */
  nameOf(fn: unknown): string {
    const name = this.#names.get(fn)
    if (name !== undefined) return name
    if (typeof fn !== 'function') throw new InvalidArgument(`a call takes the function itself, got ${showGiven(fn)}`)
    const shown = fn.name === '' ? 'an anonymous function' : fn.name
    throw new NotExposed(fn.name, `${shown} is not a function of '${this.name}': add it to those given to entity()`)
  }
}

export function groupOf(kind: string): string {
  return `entity:${kind}`
}

/** The key under which a handle has its {@link Kind}. */
export const KIND: unique symbol = Symbol('kind')
