import type { Target } from '../../rpc/caller/target.ts'
import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { AgentTarget, DebugRequest, HoldOrder, HoldReport, HoldRound } from './protocol.ts'

/**
 * Admits the caller, or the peer `terminal`, to the actor's [debug agent](#debugging). `request` is
 * `{ purpose, as?, proof?, terminal?, terminalAddresses?, meetAt? }`. Returns the agent's `{ name, id, addresses, meetAt }`.
 */
export const DEBUG = defineBuiltin({
  name: 'debug',
  needs: 'debug',
  args: [['request', unchecked<DebugRequest>()]],
  result: returns<AgentTarget>(),
  whileStopping: 'everyone',
})

/** The same as `debug`, but starts an agent for a local child that does not answer. */
export const DEBUG_CHILD = defineBuiltin({
  name: 'debugChild',
  needs: 'debug',
  args: [
    ['request', unchecked<DebugRequest>()],
    ['peerId', unchecked<string>()],
  ],
  result: returns<Target>(),
  whileStopping: 'everyone',
})

/** From a child only: passes its agent up to the program's terminal. */
export const DEBUG_ENROL = defineBuiltin({
  name: 'debugEnrol',
  // The child may be on another host.
  needs: 'membership',
  args: [['agent', unchecked<AgentTarget>()]],
  whileStopping: 'everyone',
})

/** Holds timers for a stopped actor, for 10 s. `round` is `{ stop, actor, round, waitMs }`. Returns `{ callers, held }`. */
export const DEBUG_HOLD = defineBuiltin({
  name: 'debugHold',
  needs: 'debug',
  args: [
    ['round', unchecked<HoldRound>()],
    ['order', unchecked<HoldOrder>()],
  ],
  result: returns<HoldReport>(),
  whileStopping: 'everyone',
})
