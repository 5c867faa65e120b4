import { InvalidArgument } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { METADATA_OPTIONS } from '../../discovery/records/metadata.ts'
import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import { exposedAs } from '../../rpc/functions/exposed.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { checkSetupFunction, notServed } from '../process/setup-options.ts'

/** The new actor's side of a set-up. It has booted without groups, and holds calls back. */
export function setupBuiltins(runtime: ActorRuntime): Pick<BuiltinTable, 'setUp'> {
  const { options, self, discovery, rpc } = runtime
  let isDue = options.hasSetup === true
  return {
    setUp: async (peer, functionId, wanted, ...args) => {
      if (!isDue || peer !== (options.owner ?? options.parent ?? self).id)
        throw new InvalidArgument(`only the actor that starts ${self.name} may set it up, and only once`)
      isDue = false
      const groups = METADATA_OPTIONS.groups(wanted, 'groups') ?? []
      const exposed = exposedAs(String(functionId))
      if (exposed === undefined) throw notServed(String(functionId))
      checkSetupFunction(exposed, discovery.state.registry.get(self.id)?.modules.includes(exposed.namespace) === true)
      // Unlike the call's scope, this one lasts as long as the actor. Work that the function leaves running needs that.
      const scope = new CancelScope(runtime.scope)
      const unlink = currentScope().onCancel((reason) => scope.cancel(reason))
      await scope.run(async () => void (await exposed.call(...args))).finally(unlink)
      scope.throwIfCancelled()
      for (const group of groups) discovery.metadata.join(group)
      rpc.releaseCalls()
      return runtime.actor.groups
    },
  }
}
