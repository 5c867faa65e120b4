import { getPriority } from 'node:os'
import { checkMetadata } from '../../discovery/records/metadata.ts'
import { checkActorName } from '../../node/input/actor-name.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { LOG_LEVELS } from '../../node/actor/log.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import * as v from '../../node/input/shapes.ts'
import { stackPolicyType, TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { fromFeatures } from '../../nursery/runtime/feature.ts'
import { BOOT_TIMEOUT_MS } from '../../nursery/process/actor-process.ts'
import { LIMIT_OPTIONS } from '../../nursery/process/limits.ts'
import { startMethodType } from '../../nursery/events/start-method.ts'
import { warmActorsType } from '../../nursery/process/warm-pool.ts'
import { checkModuleName } from '../../nursery/placement/module-name.ts'
import { MAX_LOST_AFTER_MS, MIN_BEAT_MS } from '../../nursery/placement/placement-times.ts'
import { MAX_PLACED_ADDRESSES, MAX_PLACED_MODULES, type SpawnOrder } from '../../nursery/placement/spawn-protocol.ts'
import { parseShippedName, type ShippedOrder } from '../code/shipped.ts'

/** Maximum characters of an address, namespace or trace context. */
const MAX_TEXT = 512

const text = v.text(0, MAX_TEXT)
const ms = v.between(0, MAX_TIMEOUT_MS)
const record = v.matching<Record<string, unknown>>(
  'an object',
  (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
)

// The fields that come from the owner's options are checked below, as options, so that a refusal explains them.
const orderShape = v.object({
  owner: v.object({ name: v.string, addresses: v.list(text, MAX_PLACED_ADDRESSES) }),
  name: v.string,
  modules: v.list(v.object({ name: v.string, namespace: v.optional(text) }), MAX_PLACED_MODULES),
  statespace: record,
  metadata: record,
  logLevel: v.oneOf(...LOG_LEVELS),
  graceMs: ms,
  normalGraceMs: ms,
  drainMs: v.optional(ms),
  bootTimeoutMs: v.between(1, MAX_TIMEOUT_MS),
  treeKey: v.bytes(TREE_KEY_BYTES),
  trace: v.optional(text),
  beatMs: v.between(MIN_BEAT_MS, MAX_LOST_AFTER_MS),
  lostAfterMs: v.between(0, MAX_LOST_AFTER_MS),
})

export type CheckedOrder = SpawnOrder & { readonly shipped?: ShippedOrder }

/**
 * Validates every field of a spawn order from another actor.
 *
 * @throws GreenroomError naming the invalid field
 */
export function checkOrder(wire: unknown, runtime: ActorRuntime): CheckedOrder {
  const order = v.read(orderShape, wire, (why) => new InvalidArgument(why))
  const sent = wire as Record<string, unknown>
  if (order.lostAfterMs < 2 * order.beatMs) throw new InvalidArgument('lostAfterMs must be at least twice beatMs')
  checkActorName(order.name)
  checkActorName(order.owner.name)
  const limits = option.nested<SpawnOrder['limits']>(LIMIT_OPTIONS)(sent['limits'], 'limits')
  // A privileged hosting root could start an actor with a higher priority than its own.
  const minNice = Math.max(0, getPriority())
  if ((limits.nice ?? minNice) < minNice)
    throw new InvalidArgument(`limits.nice must be at least ${minNice} on this host`)
  return {
    ...order,
    modules: order.modules.map(({ name, namespace }) => {
      checkModuleName(parseShippedName(name)?.path ?? name)
      return { name, namespace }
    }),
    metadata: checkMetadata(order.metadata),
    bootTimeoutMs: Math.min(BOOT_TIMEOUT_MS, order.bootTimeoutMs),
    limits,
    stacks: stackPolicyType(sent['stacks'], 'stacks'),
    startMethod: startMethodType(sent['startMethod'], 'startMethod'),
    warmActors: warmActorsType(sent['warmActors'], 'warmActors'),
    ...(sent['hasSetup'] === true && { hasSetup: true }),
    ...fromFeatures(runtime, (feature) => feature.placement?.read?.(sent)),
    trace: order.trace,
  }
}
