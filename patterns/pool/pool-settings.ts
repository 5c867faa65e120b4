import { InvalidArgument } from '../../node/errors/errors.ts'
import { checkActorName } from '../../node/input/actor-name.ts'
import * as option from '../../node/input/option-types.ts'
import { type Checked, type OptionType, type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import { childSettings } from '../../nursery/runtime/feature.ts'
import { ACTOR_OPTIONS, type ActorOptions, actorSpec, nurserySettings } from '../../nursery/nursery-options.ts'
import { hostsFor } from '../../nursery/placement/host-choice.ts'
import type { HostSelection } from '../../nursery/process/actor-spec.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { CALL_OPTIONS } from '../../rpc/caller/call-options.ts'
import type { PoolOptions, PoolSize, PoolTaskOptions } from './pool-types.ts'

/** Highest `size` and `concurrency`. @limit Option */
export const MAX_POOL_SIZE = 1_024
/** Default `size.idleMs`. @limit Option */
const POOL_IDLE_MS = 30_000
/** Default `waitMs`. @limit Option */
const POOL_WAIT_MS = 30_000

/** Checked pool options with their defaults. */
export interface PoolSettings {
  readonly opener: PoolOpener
  readonly name: string
  /** `undefined` in `min` or `max` stands for the number of cores, which changes as hosting roots come and go. */
  readonly min: number | undefined
  readonly max: number | undefined
  readonly idleMs: number
  readonly concurrency: number
  /** Each is `Infinity` if it was not given. */
  readonly maxTasks: number
  readonly maxQueue: number
  readonly waitMs: number
  /** Milliseconds that a cancelled task has to end before its worker is killed. */
  readonly graceMs: number
  readonly on: HostSelection | undefined
  readonly actor: ActorOptions
}

const count = option.integer(1, MAX_POOL_SIZE)
const bounds = option.nested<PoolSize>({
  min: option.integer(0, MAX_POOL_SIZE),
  max: count,
  idleMs: option.milliseconds(0),
})
const { restart: _restart, spread: _spread, ...WORKER_OPTIONS } = ACTOR_OPTIONS
const POOL_OPTIONS: OptionTypes<Partial<PoolOptions>> = {
  name: option.checkedBy(checkActorName),
  size: (value, path) => (typeof value === 'object' ? bounds(value, path) : count(value, path)),
  concurrency: count,
  maxTasks: limitFrom(1),
  maxQueue: limitFrom(0),
  waitMs: option.milliseconds(0),
  ...WORKER_OPTIONS,
}

export const TASK_OPTIONS: OptionTypes<PoolTaskOptions> = {
  ...CALL_OPTIONS,
  priority: option.number('a finite number', Number.isFinite),
}

function limitFrom(min: number): OptionType<number> {
  return option.number(
    `a whole number from ${min}, or Infinity for no limit`,
    (value) => value === Infinity || (Number.isInteger(value) && value >= min),
  )
}

/** The public function that makes a pool. Its errors name it. */
export type PoolOpener = 'openPool' | 'startPool'

/** @throws InvalidArgument naming the invalid option */
export function poolSettings(opener: PoolOpener, given: Partial<PoolOptions>, runtime: ActorRuntime): PoolSettings {
  const own = runtime.options
  const {
    name = 'pool',
    size,
    concurrency = 1,
    maxTasks = Infinity,
    maxQueue = Infinity,
    waitMs = POOL_WAIT_MS,
    ...actor
  } = readOptions(opener, given, POOL_OPTIONS)
  if (actor.modules === undefined || actor.modules.length === 0)
    throw new InvalidArgument(`${opener} needs the modules that its workers serve, such as { modules: [images] }`)
  const {
    min,
    max,
    idleMs = POOL_IDLE_MS,
  } = typeof size === 'object' ? { ...(size as Checked<PoolSize>), min: size.min ?? 0 } : { min: size, max: size }
  if (min !== undefined && max !== undefined && min > max)
    throw new InvalidArgument(`size.min must not be above size.max, got ${min} and ${max}`)
  const spec = actorSpec(name, actor, nurserySettings({}, own.depth, own.graceMs), own.startMethod)
  // Throws now, and not when the first worker starts.
  childSettings(runtime, actor)
  const on = spec.on && hostsFor(runtime, spec.on, spec.modules)
  return { opener, name, min, max, idleMs, concurrency, maxTasks, maxQueue, waitMs, graceMs: spec.graceMs, on, actor }
}
