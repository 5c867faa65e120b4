import { serveWith } from '../../rpc/functions/define-builtin.ts'
import { DEBUG, DEBUG_CHILD, DEBUG_ENROL, DEBUG_HOLD } from './builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { ActorDebugger } from './actor/actor-debugger.ts'
import { LazyState } from '../../nursery/runtime/feature.ts'

export const debuggers = new LazyState<ActorDebugger>(
  async () => (await import('./actor/actor-debugger.ts')).ActorDebugger,
)

const load = (runtime: ActorRuntime): Promise<ActorDebugger> => debuggers.load(runtime)

export const debugBuiltins = [
  serveWith(load, DEBUG, (loaded, ...call) => loaded.admit(...call)),
  serveWith(load, DEBUG_CHILD, (loaded, ...call) => loaded.admitToChild(...call)),
  serveWith(load, DEBUG_ENROL, (loaded, ...call) => loaded.enrolFor(...call)),
  serveWith(load, DEBUG_HOLD, (loaded, _peer, round, order) => loaded.holds.receive(round, order)),
]
