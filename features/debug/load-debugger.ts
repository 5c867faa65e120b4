import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { ActorDebugger } from './actor/actor-debugger.ts'

const debuggers = new WeakMap<ActorRuntime, ActorDebugger>()

/** An actor's debugger, if anything has used it. */
export function debuggerOf(runtime: ActorRuntime): ActorDebugger | undefined {
  return debuggers.get(runtime)
}

/** Imports the debugger at its first use. */
export async function loadDebugger(runtime: ActorRuntime): Promise<ActorDebugger> {
  const module = await import('./actor/actor-debugger.ts')
  const loaded = debuggers.get(runtime) ?? new module.ActorDebugger(runtime)
  debuggers.set(runtime, loaded)
  return loaded
}

export function debugBuiltins(
  runtime: ActorRuntime,
): Pick<BuiltinTable, 'debug' | 'debugChild' | 'debugEnrol' | 'debugHold'> {
  return {
    debug: async (peer, request) => await (await loadDebugger(runtime)).admit(peer, request),
    debugChild: async (peer, request, child) => await (await loadDebugger(runtime)).admitToChild(peer, request, child),
    debugEnrol: async (peer, agent) => await (await loadDebugger(runtime)).enrolFor(peer, agent),
    debugHold: async (_peer, round, order) => await (await loadDebugger(runtime)).holds.receive(round, order),
  }
}
