import { readEnvSwitch } from '../../node/input/environment.ts'
import * as option from '../../node/input/option-types.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { type Feature, settingsOf } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { serveWith } from '../../rpc/functions/define-builtin.ts'
import type { ActorDebugger } from './actor/actor-debugger.ts'
import { DEBUG, DEBUG_CHILD, DEBUG_ENROL, DEBUG_HOLD } from './builtins.ts'
import type { DebugSettings } from './settings.ts'

export interface DebugFeatureOptions {
  /**
   * Opens a debugger prompt at errors and breakpoints. It appears in this program's terminal when an exposed function
   * of this tree fails, or reaches `breakpoint()` or `debugger`. Actors start and run more slowly. Default
   * `GREENROOM_DEBUG`, or else false.
   *
   * With it, the program tells other members the file and line of its pending calls, unless `stacks` is `none`.
   */
  readonly debug?: boolean
  /**
   * Lets every member of the mesh debug this root and its descendants on this machine, and so run any code as this user;
   * default false. The tree itself and this user on this machine may always do so.
   *
   * A program needs it too, for the actors that it starts on another host. If that host does not allow debugging,
   * `--debug` logs a warning, and those actors run without stopping.
   */
  readonly allowDebug?: boolean
}

const debuggers = new LazyState<ActorDebugger, [DebugSettings]>(
  async () => (await import('./actor/actor-debugger.ts')).ActorDebugger,
)

const debuggerOf = (runtime: ActorRuntime): Promise<ActorDebugger> =>
  debuggers.load(runtime, settingsOf(runtime, debug))

/** Stops actors at errors and breakpoints, and lets debuggers attach to them. */
export const debug: Feature<DebugFeatureOptions, DebugSettings, Pick<DebugSettings, 'debug'>> = {
  options: { debug: option.boolean, allowDebug: option.boolean },
  configure: (options) => ({
    allowDebug: options.allowDebug,
    opensTerminal: options.debug ?? readEnvSwitch('GREENROOM_DEBUG') === 'on',
  }),
  inherit: ({ allowDebug }, runtime, sent) => ({
    allowDebug,
    debug: sent === undefined ? debuggers.of(runtime)?.hasTerminal : sent.debug,
  }),
  placement: {
    send: (child) => ({ debug: child.debug }),
    read: (order) => (order.debug === true ? { debug: true } : {}),
  },
  builtins: [
    serveWith(debuggerOf, DEBUG, (loaded, ...call) => loaded.admit(...call)),
    serveWith(debuggerOf, DEBUG_CHILD, (loaded, ...call) => loaded.admitToChild(...call)),
    serveWith(debuggerOf, DEBUG_ENROL, (loaded, ...call) => loaded.enrolFor(...call)),
    serveWith(debuggerOf, DEBUG_HOLD, (loaded, _peer, round, order) => loaded.holds.receive(round, order)),
  ],
  start: (settings) => ({
    async afterJoin(runtime) {
      if (settings.opensTerminal === true) await (await debuggerOf(runtime)).openTerminal()
      if (settings.debug === true) (await debuggerOf(runtime)).expectTerminal()
    },
  }),
  childReady: ({ target, process, settings }, runtime) =>
    settings.debug === true ? debuggers.of(runtime)?.enrolChild(target, process) : undefined,
}
