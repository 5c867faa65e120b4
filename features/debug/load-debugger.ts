import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { ActorDebugger } from './actor/actor-debugger.ts'
import { LazyState } from '../../nursery/runtime/feature.ts'

export const debuggers = new LazyState<ActorDebugger>(
  async () => (await import('./actor/actor-debugger.ts')).ActorDebugger,
)

export function debugBuiltins(
  runtime: ActorRuntime,
): Pick<BuiltinTable, 'debug' | 'debugChild' | 'debugEnrol' | 'debugHold'> {
  return {
    debug: async (peer, request) => await (await debuggers.load(runtime)).admit(peer, request),
    debugChild: async (peer, request, child) =>
      await (await debuggers.load(runtime)).admitToChild(peer, request, child),
    debugEnrol: async (peer, agent) => await (await debuggers.load(runtime)).enrolFor(peer, agent),
    debugHold: async (_peer, round, order) => await (await debuggers.load(runtime)).holds.receive(round, order),
  }
}
