// A busy child answers no heartbeats, so its root vouches for it. If only the child's connection is lost, that would keep
// the actor running after its owner has given it up. So the owner first takes the root's word back.
import { targetOf } from '../../discovery/records/actor-info.ts'
import { addNewest } from '../../node/async/bounded.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { meshTime } from '../../node/scopes/mesh-clock.ts'
import { DISOWN, VOUCH } from './builtins.ts'
import { ask, serve, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { RuntimeState } from '../runtime/runtime-state.ts'
import { MAX_LOST_AFTER_MS } from './placement-times.ts'
import { PLACEMENT_ID_LENGTH } from './spawn-protocol.ts'

/**
 * Lost placements that a root remembers for its tree. A hosting root asks about one only until its lease has expired.
 * @limit Internal
 */
const MAX_DISOWNED = 16_384

/** What a root remembers. */
interface Vouching {
  /** By placement id, oldest first. */
  readonly disowned: Set<unknown>
  /** By hosting root: when this root last vouched for any of its placements. */
  readonly vouchedAt: Map<unknown, number>
}

const roots = new RuntimeState<Vouching>()

function vouchingOf(runtime: ActorRuntime): Vouching {
  return roots.ensure(runtime, () => ({ disowned: new Set(), vouchedAt: new Map() }))
}

/** The root's side. */
export const vouchingBuiltins: readonly ServedBuiltin<ActorRuntime>[] = [
  serve(VOUCH, (runtime, host, placement) => {
    const { disowned, vouchedAt } = vouchingOf(runtime)
    if (disowned.has(placement) || runtime.discovery.state.registry.get(host) === undefined) return false
    for (const [other, at] of vouchedAt) if (meshTime() - at > MAX_LOST_AFTER_MS) vouchedAt.delete(other)
    vouchedAt.set(host, meshTime())
    return true
  }),
  serve(DISOWN, (runtime, owner, placement, host) => {
    const { self, discovery } = runtime
    const isPlacement = typeof placement === 'string' && placement.length === PLACEMENT_ID_LENGTH
    if (discovery.state.registry.get(owner)?.root !== self.id || !isPlacement)
      throw new InvalidArgument(`only an actor below ${self.name} may disown a placement`)
    const { disowned, vouchedAt } = vouchingOf(runtime)
    addNewest(disowned, placement, MAX_DISOWNED)
    const at = vouchedAt.get(host)
    return at === undefined ? null : meshTime() - at
  }),
]

/** Stops the owner's root from vouching. Returns the milliseconds since it last did, or Infinity. */
export async function disown(runtime: ActorRuntime, placement: string, host: string): Promise<number> {
  const root = runtime.root === runtime.self.id ? undefined : runtime.discovery.state.registry.get(runtime.root)
  if (root === undefined) return Infinity
  const portal = runtime.rpc.portal(targetOf(root))
  // A root that cannot answer this cannot vouch either.
  const ms = await new CancelScope().run(() => ask(portal, DISOWN, placement, host)).catch(() => null)
  return typeof ms === 'number' ? ms : Infinity
}
