import { checkMetadata, METADATA_OPTIONS, type MetadataOptions } from '../discovery/records/metadata.ts'
import { checkActorName } from '../node/input/actor-name.ts'
import { InvalidArgument } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { type Checked, readOptions, showGiven, type OptionType, type OptionTypes } from '../node/input/read-options.ts'
import type { Milliseconds } from '../node/scopes/times.ts'
import { checkLogLevel, permanentLogLevel, type LogLevel } from '../node/actor/log.ts'
import { MAX_TIMEOUT_MS } from '../node/scopes/timeouts.ts'
import { checkModules, type ExposedModule } from '../rpc/functions/exposed.ts'
import { transferable } from '../rpc/codec/transferable.ts'
import { type ActorStdio, checkStdio, STDIO } from './process/actor-output.ts'
import { BOOT_TIMEOUT_MS } from './process/actor-process.ts'
import { type ActorLimits, checkLimits, LIMIT_OPTIONS } from './process/limits.ts'
import { type PlacementTarget, hostSelection } from './placement/host-choice.ts'
import {
  type Backoff,
  BACKOFF_MAX_MS,
  BACKOFF_MS,
  MAX_RESTARTS,
  type RestartPolicy,
  type RestartLimits,
  RESTART_WINDOW_MS,
  RESTARTS,
  RESTARTS_BOUND,
  STRATEGIES,
  type Strategy,
} from './supervision/restart-policy.ts'
import { type StartMethod, startMethodType } from './events/start-method.ts'
import type { ActorSpec } from './process/actor-spec.ts'
import { type AnyArguments, readSetup, SETUP_OPTIONS, type SetupOptions } from './process/setup-options.ts'

/** Default `graceMs` of a root's child. @limit Option */
export const CANCEL_GRACE_MS = 1_000
/**
 * The default `graceMs` shrinks by this factor at each level of a tree, down to this minimum.
 * @limit Internal, with MIN_GRACE_MS
 */
// A parent needs time to kill its own children.
export const GRACE_PER_LEVEL = 0.75
const MIN_GRACE_MS = 60

/** Options for `openNursery`. */
export interface NurseryOptions {
  /**
   * What happens when a child ends. Default `one-cancels-all`.
   *
   * - `one-cancels-all`: the first failure cancels the other children and is thrown. Nothing is restarted.
   * - `one-for-one`: only that child is restarted.
   * - `one-for-all`: the other supervised children are stopped in reverse start order, then all are restarted.
   * - `rest-for-one`: like `one-for-all`, but only for that child and the children started after it.
   *
   * The last three follow Erlang/OTP. They supervise actors from `startActor` and local tasks with a `restart` option.
   * A failure of the body, another task or a one-shot always cancels the whole nursery.
   */
  readonly strategy?: Strategy
  /** Restarts allowed within `withinMs`, 0 to 10,000. One more fails the nursery with `TooManyRestarts`. Default 3. */
  readonly maxRestarts?: number
  /** The window for `maxRestarts` in milliseconds, 1 to 2^31-1. Default 5,000. */
  readonly withinMs?: Milliseconds
  /**
   * The delay before a restart. It doubles for each consecutive restart, with jitter. Default 50 to 5,000 ms.
   *
   * Each delay is shortened at random by up to half, and reset when a child has lived longer than `withinMs`.
   */
  readonly backoff?: Backoff
  /**
   * Milliseconds from cancelling a child to SIGTERM, 0 to 2^31-1. SIGKILL follows after another quarter of that time; 0
   * kills at once. Default 1,000, times 0.75 for each level below a root's children.
   *
   * - If you give an actor a shorter period, the defaults of its descendants become shorter too.
   * - An orderly end, as of a one-shot that has returned, has 10 s before this period begins, also if this is 0.
   * - An actor that is still booting is killed at once.
   * - If an actor does not acknowledge `portal.cancelActor()` in time, its parent stops it by force, even if the
   *   requester has stopped waiting.
   * - If the parent itself was delayed, it checks whether the child has exited before it takes the next step.
   * - Calls that are cut off when the period ends are logged. `onExit` handlers that are cut off fail the nursery.
   */
  readonly graceMs?: Milliseconds
  /**
   * Milliseconds that a child may take to start, 1 to 2^31-1. Default 60,000. Many children may boot at once on few
   * cores. A child's `setup` comes afterwards, and has its own timeout.
   *
   * Time in which the parent's event loop was blocked does not count.
   */
  readonly bootTimeoutMs?: Milliseconds
}

/** Options for `nursery.startActor`. */
export interface ActorOptions<Args extends unknown[] = AnyArguments> extends MetadataOptions, SetupOptions<Args> {
  /**
   * The modules that the actor serves, as returned by `expose`. No other function can be called. With `on`, a string
   * names a module on that machine, by package (`some-package/worker.js`) or relative to the hosting root's directory
   * (`./worker.js`). Everything that such a module exposes is served. Default: none.
   */
  readonly modules?: readonly (ExposedModule | string)[]
  /** Initial state, copied into the actor. Each restart gets the same copy as the first start. Default: empty. */
  readonly statespace?: Record<string, unknown>
  /** The lowest level that is logged. Default: the parent's level. */
  readonly logLevel?: LogLevel
  /**
   * When to restart the actor. Needs a nursery with a restart strategy. Default `permanent`.
   *
   * - `permanent`: always.
   * - `transient`: unless it exited normally or was cancelled.
   * - `temporary`: never, and its failure does not fail the nursery.
   */
  readonly restart?: RestartPolicy
  /**
   * This actor's grace period. Give 0 to 2^31-1 milliseconds. 0 kills it at once, like Erlang's `brutal_kill`.
   * `Infinity` means the maximum, which suits an actor that supervises others. Default: the nursery's `graceMs`.
   */
  readonly graceMs?: Milliseconds
  /**
   * Milliseconds that the actor has to finish its calls after it has left its groups, 0 to 2^31-1. It drains when it or
   * its parent gets SIGTERM, and when its parent drains or calls `leave()`. A cancel does not drain. Default: it drains
   * only with its parent, for the parent's time.
   */
  readonly drainMs?: Milliseconds
  /**
   * How to start the actor. Default: the `startMethod` of `run` or `joinMesh`.
   *
   * - `process`: in a new process.
   * - `warm`: in a pre-booted process if one is idle, which takes a tenth of the time.
   * - `thread`: in a worker thread with its own libp2p node. Its children must be threads too.
   */
  readonly startMethod?: StartMethod
  /**
   * Where the actor's stdout and stderr go. Default `inherit`.
   *
   * - `inherit`: to this process's streams.
   * - `prefix`: to this process's streams, with the actor's name before each line.
   * - `log`: to the log, stdout at `info` and stderr at `warn`. `greenroom logs NAME` shows both at any level.
   */
  readonly stdio?: ActorStdio
  /**
   * Runs the actor under a hosting root, which is a root with `allowSpawn`, or `greenroom up --allow-spawn`. Give a
   * name, `{ id }`, a filter such as `{ where: { tags: ['gpu'] } }`, or a list of these. The matching root with the
   * fewest actors is tried first, and the next if it refuses or is lost during the start. The actor still ends with
   * this nursery. Default: a child of this process.
   */
  readonly on?: PlacementTarget | readonly PlacementTarget[]
  /**
   * With `on`, places the replicas of a group apart from each other. The group is the first of `groups`, and only
   * replicas that the same parent has started with `spread` count. `'hosts'` spreads them over hosting roots.
   * `{ tag: 'zone' }` first spreads them over the values of that tag, such as `zone=eu`. A `one-for-one` supervisor
   * also moves a `permanent` actor, by a drain, when an emptier place appears. Default: none.
   *
   * If there are too few hosts, replicas share one. A pool spreads its workers without this option.
   */
  readonly spread?: 'hosts' | { readonly tag: string }
  /** Memory, CPU and priority limits. Default: none. */
  readonly limits?: ActorLimits
  /**
   * Where the actor and its descendants keep entities, as for `run`. It cannot be combined with `on`: such an actor
   * uses its hosting root's store. Default: the parent's store.
   */
  readonly store?: string
}

/** Options for `nursery.runInActor`: the actor's name, plus options as for `startActor`. */
export interface OneShotOptions extends Omit<ActorOptions, 'modules' | 'restart' | 'spread' | keyof SetupOptions> {
  /** The actor's name, 1 to 256 bytes. */
  readonly name: string
}

/** Options for `nursery.start`. */
export interface TaskOptions {
  /**
   * Supervises the task. Needs a nursery with a restart strategy. Default: none. The failure of an unsupervised task
   * cancels the nursery.
   *
   * - `permanent`: restart it whenever it ends.
   * - `transient`: restart it when it fails.
   * - `temporary`: never restart it, and its failure does not fail the nursery.
   */
  readonly restart?: RestartPolicy
}

const NURSERY_OPTIONS: OptionTypes<NurseryOptions> = {
  strategy: option.oneOf(STRATEGIES),
  maxRestarts: option.integer(0, RESTARTS_BOUND),
  withinMs: option.milliseconds(1),
  backoff: option.nested<Backoff>({ firstMs: option.milliseconds(0), maxMs: option.milliseconds(0) }),
  graceMs: option.milliseconds(0),
  bootTimeoutMs: option.milliseconds(1),
}
const graceType: OptionType<number> = (value, path) =>
  value === Infinity ? value : option.milliseconds(0)(value, path)
const spreadType: OptionType<ActorOptions['spread'] & {}> = (value, path) => {
  if (value === 'hosts') return value
  const { tag } =
    typeof value === 'object' ? option.nested<{ tag?: string }>({ tag: option.string() })(value, path) : {}
  if (tag !== undefined && /^[^=]+$/.test(tag)) return { tag }
  throw new InvalidArgument(
    `${path} must be 'hosts', or the part of a tag before the =, as in { tag: 'zone' }, got ${showGiven(tag ?? value)}`,
  )
}
const CHILD_OPTIONS: OptionTypes<Omit<OneShotOptions, 'name'>> = {
  on: option.checkedBy(hostSelection),
  ...METADATA_OPTIONS,
  startMethod: startMethodType,
  limits: option.nested<ActorLimits>(LIMIT_OPTIONS),
  stdio: option.oneOf(STDIO),
  statespace: option.record,
  logLevel: option.checkedBy(checkLogLevel),
  drainMs: option.milliseconds(0),
  graceMs: graceType,
  // Its feature checks it, in `configureChild`.
  store: (value) => value as string,
}
export const TASK_OPTIONS: OptionTypes<TaskOptions> = { restart: option.oneOf(RESTARTS) }
export const ACTOR_OPTIONS: OptionTypes<ActorOptions> = {
  modules: option.checkedBy((modules: ActorOptions['modules']) =>
    checkModules(Array.isArray(modules) ? modules.filter((module) => typeof module !== 'string') : modules),
  ),
  ...TASK_OPTIONS,
  ...CHILD_OPTIONS,
  ...SETUP_OPTIONS,
  spread: spreadType,
}
/** A one-shot serves the module of its main task, and is never restarted. */
const ONE_SHOT_OPTIONS: OptionTypes<OneShotOptions> = { name: option.checkedBy(checkActorName), ...CHILD_OPTIONS }

/** Validated nursery options, with defaults filled in. */
export interface NurserySettings extends RestartLimits {
  readonly strategy: Strategy
  readonly graceMs: number
  readonly bootTimeoutMs: number
}

/**
 * @param own this actor's own grace period in milliseconds; `undefined` in a root
 * @throws InvalidArgument naming the invalid option
 */
export function nurserySettings(given: NurseryOptions, depth: number, own: number | undefined): NurserySettings {
  const options = readOptions('openNursery', given, NURSERY_OPTIONS)
  const { strategy = 'one-cancels-all' } = options
  const backoff = (options.backoff ?? {}) as Checked<Backoff>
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
  options: Checked<ActorOptions>,
  settings: NurserySettings,
  defaultMethod: StartMethod,
): ActorSpec {
  checkActorName(name)
  const { modules = [], statespace = {}, logLevel: level = permanentLogLevel(), graceMs = settings.graceMs } = options
  transferable(options.statespace, 'statespace')
  const on = options.on === undefined ? undefined : hostSelection(options.on)
  if (on !== undefined && (options.startMethod ?? 'process') !== 'process')
    throw new InvalidArgument(
      `startMethod '${options.startMethod}' cannot be combined with 'on': an actor on another host is always a process`,
    )
  const { startMethod = on === undefined ? defaultMethod : 'process', stdio = 'inherit', limits = {} } = options
  checkStdio(stdio, startMethod)
  checkLimits(limits, startMethod)
  const metadata = checkMetadata(options)
  const setup = readSetup(options, modules, metadata.groups)
  return {
    name,
    modules: [...new Map(modules.map((one) => [typeof one === 'string' ? `./${one}` : one.namespace, one])).values()],
    statespace,
    metadata: setup === undefined ? metadata : { ...metadata, groups: [] },
    setup,
    logLevel: level,
    graceMs: graceMs === Number.POSITIVE_INFINITY ? MAX_TIMEOUT_MS : graceMs,
    drainMs: options.drainMs,
    bootTimeoutMs: settings.bootTimeoutMs,
    startMethod,
    stdio,
    limits,
    on,
    spread: spreadSpec(options),
  }
}

function spreadSpec({ spread, on, groups: [group] = [] }: ActorOptions): ActorSpec['spread'] {
  if (spread === undefined) return undefined
  if (on === undefined)
    throw new InvalidArgument("spread needs the option 'on': { where: {} } allows every hosting root")
  if (group === undefined)
    throw new InvalidArgument("spread keeps a group's actors apart: name it, as in groups: ['shop']")
  return { group, tag: spread === 'hosts' ? undefined : spread.tag.normalize() }
}

/** Accepts a name or an options object. @throws InvalidArgument for an invalid or unknown option */
export function oneShotOptions(nameOrOptions: string | OneShotOptions): Checked<OneShotOptions> {
  if (typeof nameOrOptions !== 'object' || nameOrOptions === null) return { name: nameOrOptions }
  return readOptions('runInActor', nameOrOptions, ONE_SHOT_OPTIONS)
}

/** @throws InvalidArgument if `restart` is set but the strategy never restarts */
export function checkRestart(restart: RestartPolicy | undefined, strategy: Strategy): void {
  if (restart === undefined) return
  if (strategy === 'one-cancels-all')
    throw new InvalidArgument(
      `restart '${restart}' needs a nursery that restarts: give openNursery a strategy, such as 'one-for-one'`,
    )
}

/** The default grace period for the children of an actor at `depth` whose own grace period is `own`. */
function defaultGrace(depth: number, own: number | undefined): number {
  const shrunk = CANCEL_GRACE_MS * GRACE_PER_LEVEL ** depth
  return Math.max(MIN_GRACE_MS, Math.min(shrunk, (own ?? Number.POSITIVE_INFINITY) * GRACE_PER_LEVEL))
}
