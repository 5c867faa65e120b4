import { checkMetadata, type Metadata, METADATA_OPTIONS, type MetadataOptions } from '../discovery/records/metadata.ts'
import { checkActorName } from '../node/input/actor-name.ts'
import { InvalidArgument } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../node/input/read-options.ts'
import { checkLogLevel, lastingLogLevel, type LogLevel } from '../node/actor/log.ts'
import { MAX_TIMEOUT_MS } from '../node/scopes/timeouts.ts'
import { checkModules, type ExposedModule } from '../rpc/functions/exposed.ts'
import { transferable } from '../rpc/codec/transferable.ts'
import { type ActorStdio, checkStdio, STDIO } from './process/actor-output.ts'
import { BOOT_TIMEOUT_MS } from './process/actor-process.ts'
import { type ActorLimits, checkLimits, LIMIT_OPTIONS } from './process/limits.ts'
import { type HostChoice, hostSelection, type HostSelection } from './placement/host-choice.ts'
import {
  type Backoff,
  BACKOFF_MAX_MS,
  BACKOFF_MS,
  MAX_RESTARTS,
  type Restart,
  RESTART_WINDOW_MS,
  RESTARTS,
  RESTARTS_BOUND,
  STRATEGIES,
  type Strategy,
} from './supervision/restart-policy.ts'
import { type StartMethod, startMethodType } from './events/start-method.ts'

/** Milliseconds that a child of a root has to end after it was asked to, before force is used. */
export const CANCEL_GRACE_MS = 1_000
/** What is left of the grace on each level below: a parent outlasts the ladder of its children. */
export const GRACE_PER_LEVEL = 0.75
const MIN_GRACE_MS = 60

/** How a nursery treats its children. */
export interface NurseryOptions {
  /**
   * What happens when a child ends; default `one-cancels-all`.
   *
   * - `one-cancels-all`: the first failure cancels all the others and is thrown; nobody is restarted.
   * - `one-for-one`: the child alone is restarted.
   * - `one-for-all`: the other supervised children are ended, the one that was started last first, and all start again.
   * - `rest-for-one`: as `one-for-all`, for those that were started after it.
   *
   * The last three are Erlang's. They supervise what `startActor` starts, and local tasks that were given `restart`; a
   * failure of the body, of another task or of a one-shot cancels all in any case.
   */
  readonly strategy?: Strategy
  /** Restarts within `withinMs`, 0 to 10,000; one more fails the nursery with `TooManyRestarts`; default 3. */
  readonly maxRestarts?: number
  /** Milliseconds, 1 to 2^31-1; default 5,000. */
  readonly withinMs?: number
  /** The wait before a restart; default 50 ms, doubled for each restart in a row up to 5,000 ms, with jitter. */
  readonly backoff?: Backoff
  /**
   * Milliseconds from the cancel of a child to SIGTERM, 0 to 2^31-1, SIGKILL after another quarter; 0 kills at once.
   * Default 1,000 for children of a root and 0.75 times the parent's own on each level below.
   */
  readonly graceMs?: number
  /**
   * Milliseconds that a child has until it is an actor, 1 to 2^31-1; default 60,000: many may boot at once on few
   * cores.
   */
  readonly bootTimeoutMs?: number
}

/** How `startActor` starts and restarts an actor. */
export interface ActorOptions extends MetadataOptions {
  /**
   * What the actor serves, as `expose` gave it; nothing else can be called in it. With `on` also modules that only the host
   * has, by package and path (`some-package/worker.js`) or by a path below the host's directory (`./worker.js`): all that
   * they expose is served.
   */
  readonly modules?: readonly (ExposedModule | string)[]
  /** Copied into the child once, at each start as it was at the first. */
  readonly statespace?: Record<string, unknown>
  /** Default: the parent's level. */
  readonly logLevel?: LogLevel
  /**
   * When the actor is restarted, in a nursery whose strategy restarts: `permanent`, always; `transient`, unless it
   * ended normally or somebody asked it to end; `temporary`, never, and its end is no failure of the nursery. Default
   * `permanent`.
   */
  readonly restart?: Restart
  /**
   * Milliseconds that this actor has to end after it was asked to, 0 to 2^31-1; 0 kills it at once (Erlang's
   * `brutal_kill`), `Infinity` stands for the most (for an actor that supervises others). Default: the nursery's
   * `graceMs`.
   */
  readonly shutdownMs?: number
  /**
   * `process`: one of its own. `warm`: one that was booted beforehand and waits for its name, when there is one, at a
   * tenth of the time. `thread`: a thread of this process, with a libp2p node of its own; what it starts are
   * threads as well. Default: that of `run` or `joinMesh`.
   */
  readonly startMethod?: StartMethod
  /**
   * Where what it writes goes: to this process's own streams as it is (`inherit`), with its name before each line
   * (`prefix`), or to the log, at `info` and `warn` (`log`). Default `inherit`.
   */
  readonly stdio?: ActorStdio
  /**
   * Where it runs: on a host peer that starts actors for others (`allowSpawn`, `greenroom up --allow-spawn`), given by name,
   * by `{ id }`, by what has to hold for it (`{ where: { tags: ['gpu'] } }`), or as a list of those. Of several, the one with
   * the fewest actors; the next one when that refuses, or is lost before the actor is up. Its lifetime is still this nursery's.
   * Default: below this process.
   */
  readonly on?: HostChoice | readonly HostChoice[]
  /** What it may use; default no limit. */
  readonly limits?: ActorLimits
}

/** An actor that `runInActor` starts: its name, and what else is said of it, as for `startActor`. */
export interface OneShotOptions extends Omit<ActorOptions, 'modules' | 'restart'> {
  /** 1 to 256 bytes. */
  readonly name: string
}

/** How `nursery.start` treats a local task. */
export interface TaskOptions {
  /**
   * Makes the task a supervised child of a nursery whose strategy restarts: `permanent` starts it again whenever it has
   * ended, `transient` when it has failed, `temporary` never, and its failure is not the nursery's. Default: none, the
   * task is the nursery's own work and its failure cancels all.
   */
  readonly restart?: Restart
}

const NURSERY_OPTIONS: OptionTypes<NurseryOptions> = {
  strategy: option.oneOf(STRATEGIES),
  maxRestarts: option.integer(0, RESTARTS_BOUND),
  withinMs: option.milliseconds(1),
  backoff: option.nested<Backoff>({ firstMs: option.milliseconds(0), maxMs: option.milliseconds(0) }),
  graceMs: option.milliseconds(0),
  bootTimeoutMs: option.milliseconds(1),
}
const CHILD_OPTIONS: OptionTypes<Omit<OneShotOptions, 'name'>> = {
  on: option.checkedBy(hostSelection),
  ...METADATA_OPTIONS,
  startMethod: startMethodType,
  limits: option.nested<ActorLimits>(LIMIT_OPTIONS),
  stdio: option.oneOf(STDIO),
  statespace: option.record,
  logLevel: option.checkedBy(checkLogLevel),
  shutdownMs: (value, path) => (value === Infinity ? value : option.milliseconds(0)(value, path)),
}
export const TASK_OPTIONS: OptionTypes<TaskOptions> = { restart: option.oneOf(RESTARTS) }
export const ACTOR_OPTIONS: OptionTypes<ActorOptions> = {
  modules: option.checkedBy((modules: ActorOptions['modules']) =>
    checkModules(Array.isArray(modules) ? modules.filter((module) => typeof module !== 'string') : modules),
  ),
  ...TASK_OPTIONS,
  ...CHILD_OPTIONS,
}
/** A one-shot serves the module of its main task, and is never restarted. */
const ONE_SHOT_OPTIONS: OptionTypes<OneShotOptions> = { name: option.checkedBy(checkActorName), ...CHILD_OPTIONS }

/** Options of a nursery with their defaults, checked. */
export interface NurserySettings {
  readonly strategy: Strategy
  readonly maxRestarts: number
  readonly withinMs: number
  readonly backoff: Required<Backoff>
  readonly graceMs: number
  readonly bootTimeoutMs: number
}

/** What a child is started with, checked and with its defaults: the same at each restart. */
export interface ActorSpec {
  readonly name: string
  readonly modules: readonly (ExposedModule | string)[]
  readonly statespace: Record<string, unknown>
  readonly metadata: Metadata
  readonly logLevel: LogLevel
  readonly graceMs: number
  /** The grace period after a cancel, if that is shorter than the one at its normal end. */
  readonly cancelGraceMs?: number
  readonly bootTimeoutMs: number
  readonly startMethod: StartMethod
  readonly stdio: ActorStdio
  readonly limits: ActorLimits
  /** Which host peers it may run on; default below this process. */
  readonly on: HostSelection | undefined
}

/**
 * @param own milliseconds of grace that this actor itself has, `undefined` in a root
 * @throws InvalidArgument naming the option that cannot be used
 */
export function nurserySettings(given: NurseryOptions, depth: number, own: number | undefined): NurserySettings {
  const options = readOptions('openNursery', given, NURSERY_OPTIONS)
  const { strategy = 'one-cancels-all', backoff = {} } = options
  const { firstMs = BACKOFF_MS } = backoff
  const maxMs = option.milliseconds(firstMs)(backoff.maxMs ?? Math.max(BACKOFF_MAX_MS, firstMs), 'backoff.maxMs')
  return {
    strategy,
    maxRestarts: options.maxRestarts ?? MAX_RESTARTS,
    withinMs: options.withinMs ?? RESTART_WINDOW_MS,
    backoff: { firstMs, maxMs },
    graceMs: options.graceMs ?? defaultGrace(depth, own),
    bootTimeoutMs: options.bootTimeoutMs ?? BOOT_TIMEOUT_MS,
  }
}

/** Fills in the defaults of checked options. @throws InvalidArgument when options contradict each other */
export function actorSpec(
  name: string,
  options: ActorOptions,
  settings: NurserySettings,
  defaultMethod: StartMethod,
): ActorSpec {
  checkActorName(name)
  const { modules = [], statespace = {}, logLevel: level = lastingLogLevel(), shutdownMs = settings.graceMs } = options
  transferable(options.statespace, 'statespace')
  const on = options.on === undefined ? undefined : hostSelection(options.on)
  if (on !== undefined && (options.startMethod ?? 'process') !== 'process')
    throw new InvalidArgument(
      `an actor on another host is a process there: startMethod '${options.startMethod}' is for this one`,
    )
  const { startMethod = on === undefined ? defaultMethod : 'process', stdio = 'inherit', limits = {} } = options
  checkStdio(stdio, startMethod)
  checkLimits(limits, startMethod)
  return {
    name,
    modules: [...new Map(modules.map((one) => [typeof one === 'string' ? `./${one}` : one.namespace, one])).values()],
    statespace,
    metadata: checkMetadata(options),
    logLevel: level,
    graceMs: shutdownMs === Number.POSITIVE_INFINITY ? MAX_TIMEOUT_MS : shutdownMs,
    bootTimeoutMs: settings.bootTimeoutMs,
    startMethod,
    stdio,
    limits,
    on,
  }
}

/** @throws InvalidArgument when it is neither a name nor an object with one, or has an option that there is not */
export function oneShotOptions(nameOrOptions: string | OneShotOptions): OneShotOptions {
  if (typeof nameOrOptions !== 'object' || nameOrOptions === null) return { name: nameOrOptions }
  return readOptions('runInActor', nameOrOptions, ONE_SHOT_OPTIONS)
}

/** @throws InvalidArgument when the strategy restarts nobody */
export function checkRestart(restart: Restart | undefined, strategy: Strategy): void {
  if (restart === undefined) return
  if (strategy === 'one-cancels-all')
    throw new InvalidArgument(
      `restart '${restart}' needs a nursery that restarts: give openNursery a strategy, such as 'one-for-one'`,
    )
}

/** Milliseconds of grace for the children of an actor at that depth, which has `own` itself. */
export function defaultGrace(depth: number, own: number | undefined): number {
  const shrunk = CANCEL_GRACE_MS * GRACE_PER_LEVEL ** depth
  return Math.max(MIN_GRACE_MS, Math.min(shrunk, (own ?? Number.POSITIVE_INFINITY) * GRACE_PER_LEVEL))
}
