import { InvalidArgument } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { METADATA_OPTIONS } from '../../discovery/records/metadata.ts'
import { serve } from '../../rpc/functions/define-builtin.ts'
import { SET_UP } from './builtins.ts'
import { exposedAs } from '../../rpc/functions/exposed.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { featuresOf } from '../runtime/feature.ts'
import { RuntimeState } from '../runtime/runtime-state.ts'
import { checkSetupFunction, notServed } from '../process/setup-options.ts'

const hasBegunSetup = new RuntimeState<true>()

export const setupBuiltin = serve(
  SET_UP,
  async (runtime: ActorRuntime, peer, functionId, groups, ...args) =>
    await setUpSelf(runtime, peer, groups, async () => {
      const { discovery, self } = runtime
      const exposed = exposedAs(functionId)
      if (exposed === undefined) throw notServed(functionId)
      checkSetupFunction(exposed, discovery.state.registry.get(self.id)?.modules.includes(exposed.namespace) === true)
      await exposed.call(...args)
    }),
)

/** The new actor's side of a set-up. It has booted without groups, and holds calls back. Returns its groups. */
export async function setUpSelf(
  runtime: ActorRuntime,
  peer: string,
  wanted: unknown,
  setup: () => Promise<void>,
): Promise<readonly string[]> {
  const { options, self, discovery, rpc } = runtime
  const isDue = options.hasSetup === true && hasBegunSetup.of(runtime) !== true
  if (!isDue || peer !== (options.owner ?? options.parent ?? self).id)
    throw new InvalidArgument(`only the actor that starts ${self.name} may set it up, and only once`)
  hasBegunSetup.set(runtime, true)
  const groups = METADATA_OPTIONS.groups(wanted, 'groups') ?? []
  // Unlike the call's scope, this one lasts as long as the actor. Work that the function leaves running needs that.
  const scope = new CancelScope(runtime.scope)
  const unlink = currentScope().onCancel((reason) => scope.cancel(reason))
  await scope.run(setup).finally(unlink)
  scope.throwIfCancelled()
  for (const group of groups) discovery.metadata.join(group)
  for (const feature of featuresOf(runtime)) feature.afterSetup?.(runtime)
  rpc.releaseCalls()
  return runtime.actor.groups
}
