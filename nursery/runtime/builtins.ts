// The built-ins that stop and drain actors.
import type { ActorEvent } from '../../node/actor/actor-events.ts'
import { DRAIN_OPTIONS } from '../../rpc/caller/call-options.ts'
import { defineBuiltin, isTrue, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import { readReason } from './requester.ts'

/** Ends a child, and returns once it has exited. `force` means SIGKILL. */
export const END_CHILD = defineBuiltin({
  name: 'endChild',
  needs: 'end',
  args: [
    ['peerId', unchecked<string>()],
    ['force', isTrue],
    ['why?', readReason],
    ['as?', unchecked<string>()],
  ],
})

/** A root that owns its process kills itself. */
export const KILL = defineBuiltin({
  name: 'kill',
  needs: 'end',
  args: [
    ['why?', readReason],
    ['as?', unchecked<string>()],
  ],
})

/** Records who stopped the calling root. `event` is that root's `act` event. */
export const WITNESS = defineBuiltin({
  name: 'witness',
  // It only reports on the sender itself.
  needs: 'membership',
  args: [['event', unchecked<ActorEvent>()]],
})

/**
 * From the parent or owner only: drains without refusing calls or stopping. With `isLast` it goes on to refuse calls and
 * finish the last ones, but keeps serving its own tree unless its hosting root asks.
 */
export const DRAIN_TREE = defineBuiltin({
  name: 'drainTree',
  // The parent or owner may be on another host.
  needs: 'membership',
  args: [
    ['drainMs', DRAIN_OPTIONS.drainMs],
    ['isLast?', isTrue],
  ],
  result: returns<boolean>(),
})

/** Registers the peer as a service caller or the owner of a pool, before its first call. Returns false during a drain. */
export const USE_SERVICE = defineBuiltin({
  name: 'useService',
  needs: 'any call',
  args: [],
  result: returns<boolean>(),
})

/**
 * From a draining actor to its registered callers. Returns when their service calls and pool tasks there have ended. With
 * `isLast`, to its parent or owner before it refuses calls: a supervisor keeps new calls for the restart, and answers when
 * the others have ended.
 */
export const MEMBER_DRAINING = defineBuiltin({
  name: 'memberDraining',
  // It only reports on the sender itself.
  needs: 'membership',
  args: [['isLast?', isTrue]],
})

/** Whether this root has called `runOnArbiter`. */
export const RUNS_ON_ARBITER = defineBuiltin({
  name: 'runsOnArbiter',
  needs: 'membership',
  args: [],
  result: returns<boolean>(),
})
