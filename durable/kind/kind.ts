import { groupOfKind } from '../../discovery/records/overflow.ts'
import { InvalidArgument, NotExposed } from '../../node/errors/errors.ts'
import { type Checked, showGiven } from '../../node/input/read-options.ts'
import type { Schemas } from '../../rpc/functions/check-arguments.ts'
import { pack } from '../store/format.ts'
import type { Store } from '../store/store.ts'
import type { EntityMigration, EntityOptions, EntityRetryOptions, EntityScheduleOptions } from './entity-options.ts'
import type { EntityFunction } from './entity-types.ts'
import { ENTITY_CALL_MS } from './protocol.ts'
import type { Definition } from './workflow-definition.ts'
import type { ViewChoices } from './view-choices.ts'

/** A function's `retries`, with the defaults. */
export interface Retry {
  readonly attempts: number
  readonly timeoutMs: number
  readonly delayMs: Checked<EntityRetryOptions<unknown>>['delayMs']
  /** A function's name. */
  readonly otherwise: string | undefined
}

/** A function's `limits`. `Infinity` stands for none. */
export interface Limit {
  readonly atOnce: number
  readonly perMinute: number
}

/** An entry of `schedules`, with the defaults. */
export interface Schedule extends Required<EntityScheduleOptions> {
  /** The function's name. */
  readonly name: string
}

/** An entry of `migrations`, in its long form. */
interface Migration {
  readonly state: (old: unknown) => unknown
  /** By function. */
  readonly args: ReadonlyMap<unknown, (...old: unknown[]) => unknown>
}

/** How a kind's states are stored. An entity's version counts its migrations. */
interface StateFormat {
  readonly pack: (state: unknown) => string
  /** This code writes this version, and refuses rows with a higher one. */
  readonly version: number
}

/** How the rows of runs differ from those of entities. */
interface RunRows extends StateFormat {
  /** For a gateway's choice of a view. It takes a state as callers see it, and returns undefined if that has no error. */
  readonly viewChoices: (shown: unknown, user: string, tag: string) => ViewChoices | undefined
  /** The initial state, packed once. A start needs no copy of it either, because `initial` always returns a new object. */
  readonly packedInitial: string
  /** Whether a row lacks the arguments that its fields need. A commit then leaves its fields to the repair. */
  readonly lacksArguments: (state: unknown) => boolean
  readonly withArguments: (state: unknown, path: string, store: Store) => Promise<unknown>
}

/** The kinds that this process has declared, by name. A new copy of a module replaces the old one. */
export const kinds: Map<string, Kind> = new Map()

/** A declared kind of entity. Settings are kept by function, so that they also apply under a function's old name. */
export class Kind {
  readonly name: string
  /** The `import.meta` of its module. */
  readonly meta: { readonly url: string }
  /** The group of the actors that serve it. */
  readonly group: string
  readonly functions: ReadonlyMap<string, EntityFunction<unknown>>
  readonly initial: () => unknown
  readonly migrations: readonly Migration[]
  readonly stateFormat: StateFormat
  readonly schedules: readonly Schedule[]
  readonly fields: EntityOptions<unknown>['fields']
  readonly fieldsVersion: EntityOptions<unknown>['fieldsVersion']
  readonly indexes: readonly (readonly string[])[]
  readonly publicFields: readonly string[]
  readonly allow: EntityOptions<unknown>['allow']
  readonly view: EntityOptions<unknown>['view']
  /** Set if its rows are the runs of a workflow. */
  readonly workflow: Definition | undefined
  /** Turns a stored state into what callers see, if that differs. */
  readonly show: ((state: unknown) => unknown) | undefined
  /** Set for a workflow. */
  readonly runRows: RunRows | undefined
  readonly #schemas: ReadonlyMap<unknown, Schemas | undefined>
  readonly #retries: ReadonlyMap<unknown, Checked<EntityRetryOptions<unknown>>>
  readonly #limits: ReadonlyMap<unknown, Partial<Limit>>
  readonly #names: ReadonlyMap<unknown, string>

  constructor(
    meta: Kind['meta'],
    name: string,
    functions: Kind['functions'],
    options: EntityOptions<unknown>,
    ofWorkflow?: Pick<Kind, 'workflow' | 'show' | 'runRows'>,
  ) {
    this.name = name
    this.workflow = ofWorkflow?.workflow
    this.show = ofWorkflow?.show
    this.runRows = ofWorkflow?.runRows
    this.meta = meta
    this.group = groupOfKind(name)
    this.functions = functions
    this.initial = options.initial
    this.migrations = (options.migrations ?? []).map((migration) => this.#longForm(migration))
    this.stateFormat = this.runRows ?? entityFormat(this.migrations.length)
    this.fields = options.fields
    this.fieldsVersion = options.fieldsVersion
    this.indexes = options.indexes ?? []
    this.publicFields = options.publicFields ?? []
    this.allow = options.allow
    this.view = options.view
    this.#names = new Map([...functions].map(([key, fn]) => [fn, key]))
    this.#schemas = this.#byFunction(options.args)
    this.#retries = this.#byFunction(options.retries as Record<string, Checked<EntityRetryOptions<unknown>>>)
    this.#limits = this.#byFunction(options.limits)
    this.schedules = Object.entries(options.schedules ?? {}).map(([functionName, schedule]) => {
      const { cron, timeZone = 'UTC', key = functionName, overlap = 'queue' } = schedule!
      return { name: functionName, cron, timeZone, key, overlap }
    })
  }

  get hasLimits(): boolean {
    return this.#limits.size > 0
  }

  /** The schemas of a function's arguments, if it declares any. */
  schemasOf(name: string): Schemas | undefined {
    return this.#schemas.get(this.functions.get(name))
  }

  retryOf(name: string): Retry {
    const {
      attempts = Infinity,
      timeoutMs = ENTITY_CALL_MS,
      delayMs,
      otherwise,
    } = this.#retries.get(this.functions.get(name)) ?? {}
    return { attempts, timeoutMs, delayMs, otherwise: this.#names.get(otherwise) }
  }

  limitOf(name: string): Limit | undefined {
    const limit = this.#limits.get(this.functions.get(name))
    return limit && { atOnce: limit.atOnce ?? Infinity, perMinute: limit.perMinute ?? Infinity }
  }

  /** Whether a function has an entry in `retries` or `limits`. */
  hasSettings(name: string): boolean {
    const fn = this.functions.get(name)
    return this.#retries.has(fn) || this.#limits.has(fn)
  }

  /** @throws NotExposed if the function is not one of this kind */
  nameOf(fn: unknown): string {
    const name = this.#names.get(fn)
    if (name !== undefined) return name
    if (typeof fn !== 'function') throw new InvalidArgument(`a call takes the function itself, got ${showGiven(fn)}`)
    const shown = fn.name === '' ? 'an anonymous function' : fn.name
    throw new NotExposed(fn.name, `${shown} is not a function of '${this.name}': add it to those given to entity()`)
  }

  #longForm(migration: EntityMigration): Migration {
    if (typeof migration === 'function') return { state: migration, args: new Map() }
    return { state: migration.state ?? ((old) => old), args: this.#byFunction(migration.args) }
  }

  /** The options' readers have left out undefined entries. */
  #byFunction<T>(byName: Readonly<Record<string, T | undefined>> = {}): Map<unknown, T> {
    return new Map(Object.entries(byName).map(([name, value]) => [this.functions.get(name), value!]))
  }
}

function entityFormat(version: number): StateFormat {
  return { pack: (state) => pack(state, 'state'), version }
}

/** The key under which a handle has its {@link Kind}. */
export const KIND: unique symbol = Symbol('kind')
