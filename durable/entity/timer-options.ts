// The types of the options `retries` and `schedules`.
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionType, showGiven } from '../../node/input/read-options.ts'
import { pathOf } from '../store/format.ts'
import type { EntityOptions, EntityRetryOptions, EntityScheduleOptions } from './entity-types.ts'
import { IDEMPOTENT_MS } from './protocol.ts'

type Options = Required<EntityOptions<unknown>>

const RETRY = option.nested<EntityRetryOptions<unknown>>({
  attempts: option.number(
    'a whole number from 1, which includes the first attempt',
    (count) => count >= 1 && count === Math.floor(count),
  ),
  timeoutMs: option.milliseconds(1, IDEMPOTENT_MS),
  otherwise: option.callback,
})
const SCHEDULE = option.nested<EntityScheduleOptions>({ cron: option.string(), timeZone, key: option.string() })

export function retriesOf(functions: ReadonlyMap<string, unknown>): OptionType<Options['retries']> {
  const read = byFunction(functions, (given, path) => {
    const retry = RETRY(given, path)
    if (retry.otherwise === undefined) return retry
    if (![...functions.values()].includes(retry.otherwise))
      throw new InvalidArgument(`${path}.otherwise is not a function of this kind: add it to those given to entity()`)
    if ((retry.attempts ?? Infinity) === Infinity)
      throw new InvalidArgument(`${path}.otherwise would never run: give ${path}.attempts, such as 4`)
    return retry
  })
  return (given, path) => {
    const retries = read(given, path)
    refuseCycles(functions, retries)
    return retries
  }
}

export function schedulesOf(kind: string, functions: ReadonlyMap<string, unknown>): OptionType<Options['schedules']> {
  return byFunction(functions, (given, path) => {
    const schedule = typeof given === 'string' ? undefined : SCHEDULE(given, path)
    if (schedule?.cron === undefined) throw new InvalidArgument(`${path} needs 'cron', as in { cron: '0 3 * * *' }`)
    pathOf(kind, schedule.key ?? '')
    return schedule
  })
}

/** An object whose keys name functions. An undefined entry is left out, for `report: isLive ? { … } : undefined`. */
function byFunction<T>(functions: ReadonlyMap<string, unknown>, type: OptionType<T>): OptionType<Record<string, T>> {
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

function refuseCycles(functions: ReadonlyMap<string, unknown>, retries: Options['retries']): void {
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
  try {
    Intl.DateTimeFormat('en', { timeZone: name })
    return name
  } catch {
    // The RangeError says no more than this.
    throw new InvalidArgument(`${path} ${showGiven(name)} is unknown: use a name such as 'Europe/Berlin' or 'UTC'`)
  }
}
