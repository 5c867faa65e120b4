import { getPriority } from 'node:os'
import { checkMetadata, type MetadataOptions } from '../../discovery/records/metadata.ts'
import { checkActorName } from '../../node/input/actor-name.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { checkLogLevel } from '../../node/actor/log.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { stackPolicyType, TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { fromFeatures } from '../../nursery/runtime/feature.ts'
import { BOOT_TIMEOUT_MS } from '../../nursery/process/actor-process.ts'
import { LIMIT_OPTIONS } from '../../nursery/process/limits.ts'
import { startMethodType } from '../../nursery/events/start-method.ts'
import { warmActorsType } from '../../nursery/process/warm-pool.ts'
import { checkModuleName } from '../../nursery/placement/module-name.ts'
import { MAX_LOST_AFTER_MS, MIN_BEAT_MS } from '../../nursery/placement/placement-times.ts'
import {
  MAX_PLACED_ADDRESSES,
  MAX_PLACED_MODULES,
  type ModuleName,
  type SpawnOrder,
} from '../../nursery/placement/spawn-protocol.ts'

type Unchecked = { readonly [Field in keyof SpawnOrder]?: unknown }

/**
 * Validates every field of a spawn order from another actor.
 *
 * @throws GreenroomError naming the invalid field
 */
export function checkOrder(wire: unknown, runtime: ActorRuntime): SpawnOrder {
  const order = object<Unchecked>('order', wire)
  const { name, statespace, metadata, logLevel, limits, treeKey, stacks, startMethod, warmActors } = order
  const owner = object<{ name?: unknown; addresses?: unknown }>('owner', order.owner)
  checkActorName(name as string)
  checkActorName(owner.name as string)
  checkLogLevel(logLevel as SpawnOrder['logLevel'])
  const checkedLimits = option.nested<SpawnOrder['limits']>(LIMIT_OPTIONS)(limits, 'limits')
  // A privileged hosting root could start an actor with a higher priority than its own.
  const minNice = Math.max(0, getPriority())
  if ((checkedLimits.nice ?? minNice) < minNice)
    throw new InvalidArgument(`limits.nice must be at least ${minNice} on this host`)
  if (!(treeKey instanceof Uint8Array && treeKey.byteLength === TREE_KEY_BYTES))
    throw new InvalidArgument(`treeKey must have ${TREE_KEY_BYTES} bytes`)
  const beatMs = ms('beatMs', order.beatMs, MIN_BEAT_MS, MAX_LOST_AFTER_MS)
  return {
    owner: {
      name: owner.name as string,
      addresses: list('owner.addresses', owner.addresses, MAX_PLACED_ADDRESSES).map((one) => text('address', one)),
    },
    name: name as string,
    modules: list('modules', order.modules, MAX_PLACED_MODULES).map(moduleIn),
    statespace: object<Record<string, unknown>>('statespace', statespace),
    metadata: checkMetadata(object<MetadataOptions>('metadata', metadata)),
    logLevel: logLevel as SpawnOrder['logLevel'],
    graceMs: ms('graceMs', order.graceMs, 0, MAX_TIMEOUT_MS),
    normalGraceMs: ms('normalGraceMs', order.normalGraceMs ?? order.graceMs, 0, MAX_TIMEOUT_MS),
    drainMs: order.drainMs === undefined ? undefined : ms('drainMs', order.drainMs, 0, MAX_TIMEOUT_MS),
    bootTimeoutMs: Math.min(BOOT_TIMEOUT_MS, ms('bootTimeoutMs', order.bootTimeoutMs, 1, MAX_TIMEOUT_MS)),
    limits: checkedLimits,
    treeKey,
    stacks: stackPolicyType(stacks, 'stacks'),
    startMethod: startMethodType(startMethod, 'startMethod'),
    warmActors: warmActorsType(warmActors, 'warmActors'),
    ...(order.hasSetup === true && { hasSetup: true }),
    ...fromFeatures(runtime, (feature) => feature.placement?.read?.(order)),
    trace: order.trace === undefined ? undefined : text('trace', order.trace),
    beatMs,
    lostAfterMs: ms('lostAfterMs', order.lostAfterMs, 2 * beatMs, MAX_LOST_AFTER_MS),
  }
}

function moduleIn(wire: unknown): ModuleName {
  const { name, namespace } = object<{ name?: unknown; namespace?: unknown }>('module', wire)
  return {
    name: checkModuleName(name),
    namespace: namespace === undefined ? undefined : text('namespace', namespace),
  }
}

function object<T>(what: string, value: unknown): T {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as T
  throw new InvalidArgument(`${what} must be an object, got ${showGiven(value)}`)
}

function list(what: string, value: unknown, most: number): readonly unknown[] {
  if (Array.isArray(value) && value.length <= most) return value
  throw new InvalidArgument(`${what} must be a list of at most ${most}`)
}

function text(what: string, value: unknown): string {
  if (typeof value === 'string' && value.length <= MAX_TEXT) return value
  throw new InvalidArgument(`${what} must be a string of at most ${MAX_TEXT} characters, got ${showGiven(value)}`)
}

/** Maximum characters of an address, namespace or trace context. */
const MAX_TEXT = 512

function ms(what: string, value: unknown, least: number, most: number): number {
  if (typeof value === 'number' && value >= least && value <= most) return value
  throw new InvalidArgument(`${what} must be ${least} to ${most} milliseconds, got ${showGiven(value)}`)
}
