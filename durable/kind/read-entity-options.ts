// Checks the options of `entity`.
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionType, readOptions, showGiven } from '../../node/input/read-options.ts'
import { schemasType } from '../../rpc/functions/check-arguments.ts'
import { pathOf } from '../store/format.ts'
import type {
  EntityLimits,
  EntityMigration,
  EntityOptions,
  EntityRetryOptions,
  EntityScheduleOptions,
} from './entity-options.ts'
import { count, FIELD_TYPES, RETRY_TYPES } from './option-types.ts'

type Options = Required<EntityOptions<unknown>>
type Functions = ReadonlyMap<string, unknown>

/** These abbreviations stand for several zones, and the sign of `Etc/GMT+5` is the opposite of UTC's. */
const MISREAD_ZONES = /^(?:ART|AST|BST|CST|ECT|EST|IST|MST|NST|SST|Etc\/GMT[+-][1-9]\d?)$/i

const RETRY = option.nested<EntityRetryOptions<unknown>>({
  ...RETRY_TYPES,
  otherwise: option.callback,
})
const LIMIT = option.nested<EntityLimits>({
  atOnce: count('a whole number from 1'),
  perMinute: count('a whole number from 1'),
})
const SCHEDULE = option.nested<EntityScheduleOptions>({
  cron: option.string(),
  timeZone,
  key: option.string(),
  overlap: option.oneOf(['skip', 'skipWhileOpen', 'queue']),
})

/** @throws InvalidArgument */
export function readEntityOptions(
  kind: string,
  functions: Functions,
  given: EntityOptions<unknown>,
): EntityOptions<unknown> {
  const forUsers = option.synchronous('keep what it needs in the state, or decide in authenticate')
  const options = readOptions<EntityOptions<unknown>>('entity', given ?? {}, {
    initial: option.callback,
    args: byFunction(functions, schemasType),
    migrations: option.list(migrationOf(functions)),
    fields: option.synchronous('keep what it needs in the state'),
    ...FIELD_TYPES,
    publicFields: option.list(option.string()),
    retries: retriesOf(functions),
    limits: byFunction(functions, LIMIT),
    schedules: schedulesOf(kind, functions),
    allow: forUsers,
    view: forUsers,
  })
  if (options.initial === undefined)
    throw new InvalidArgument(`entity needs the option 'initial', as in { initial: () => ({ cents: 0 }) }`)
  const ofFields = (['indexes', 'fieldsVersion', 'publicFields'] as const).find((name) => options[name] !== undefined)
  if (ofFields !== undefined && options.fields === undefined)
    throw new InvalidArgument(`'${ofFields}' needs the option 'fields', as in { fields: ({ status }) => ({ status }) }`)
  return options
}

function migrationOf(functions: Functions): OptionType<EntityMigration> {
  const longForm = option.nested<Exclude<EntityMigration, (old: never) => unknown>>({
    state: option.callback,
    args: byFunction<() => unknown[]>(functions, option.synchronous('a migration must have no side effects')),
  })
  return (given, path) => (typeof given === 'object' ? longForm(given, path) : option.callback(given, path))
}

function retriesOf(functions: Functions): OptionType<Options['retries']> {
  const read = byFunction(functions, (given, path) => {
    const retry = RETRY(given, path)
    if (retry.otherwise === undefined) return retry
    if (![...functions.values()].includes(retry.otherwise))
      throw new InvalidArgument(`${path}.otherwise is not a function of this kind: add it to those given to entity()`)
    if ((retry.attempts ?? Infinity) === Infinity && typeof retry.delayMs !== 'function')
      throw new InvalidArgument(`${path}.otherwise would never run: give ${path}.attempts, such as 4`)
    return retry
  })
  return (given, path) => {
    const retries = read(given, path)
    refuseCycles(functions, retries)
    return retries
  }
}

function schedulesOf(kind: string, functions: Functions): OptionType<Options['schedules']> {
  return byFunction(functions, (given, path) => {
    const schedule = typeof given === 'string' ? undefined : SCHEDULE(given, path)
    if (schedule?.cron === undefined) throw new InvalidArgument(`${path} needs 'cron', as in { cron: '0 3 * * *' }`)
    pathOf(kind, schedule.key ?? '')
    return schedule
  })
}

/** An object whose keys name functions. An undefined entry is left out, for `report: isLive ? { … } : undefined`. */
function byFunction<T>(functions: Functions, type: OptionType<T>): OptionType<Record<string, T>> {
  return (given, path) => {
    const entries = Object.entries(option.record(given, path) ?? {}).filter(([, value]) => value !== undefined)
    const unknown = entries.find(([name]) => !functions.has(name))?.[0]
    if (unknown !== undefined)
      throw new InvalidArgument(
        `${path} names ${showGiven(unknown)}, which is not a function of this kind: use one of ${[...functions.keys()].join(', ')}`,
      )
    return Object.fromEntries(entries.map(([name, value]) => [name, type(value, `${path}.${name}`)]))
  }
}

function refuseCycles(functions: Functions, retries: Options['retries']): void {
  const next = new Map(Object.entries(retries).map(([name, retry]) => [functions.get(name), retry?.otherwise]))
  for (const name of Object.keys(retries)) {
    const seen = new Set<unknown>()
    for (let fn = functions.get(name); fn !== undefined; fn = next.get(fn)) {
      if (seen.has(fn))
        throw new InvalidArgument(
          `retries.${name}.otherwise leads in a circle: leave one out, so that the work is parked`,
        )
      seen.add(fn)
    }
  }
}

function timeZone(given: unknown, path: string): string {
  const name = option.string()(given, path)
  const read = resolveZone(name)
  if (read !== undefined && !MISREAD_ZONES.test(name)) return name
  const fault = read === undefined ? 'is unknown' : `is easily misread, and would mean ${read}`
  throw new InvalidArgument(
    `${path} ${showGiven(name)} ${fault}: use a name such as 'Europe/Berlin' or 'UTC', or an offset such as '-05:00'`,
  )
}

function resolveZone(name: string): string | undefined {
  try {
    return Intl.DateTimeFormat('en', { timeZone: name }).resolvedOptions().timeZone
  } catch {
    // The RangeError says only that it is unknown.
    return undefined
  }
}
