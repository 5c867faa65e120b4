// The built-ins that observe an actor.
import { checkLevelMs, checkLogLevel, LOG_LEVELS } from '../../node/actor/log.ts'
import { type ActorRef, InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import * as v from '../../node/input/shapes.ts'
import type { Need } from '../../rpc/access/needs.ts'
import { defineBuiltin, isTrue, orElse, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import { type ActorTree, MAX_TREE_TIMEOUT_MS, TREE_TIMEOUT_MS, treeTimeoutType } from './actor-tree.ts'
import type { ActorVitals } from './actor-vitals.ts'
import { MAX_NAMED_ACTORS, MAX_RECALLED_ITEMS, type Observed, type ObserveRequest } from './observed.ts'

export const roundTripType = option.milliseconds(0, MAX_TREE_TIMEOUT_MS)

/** Returns an `ActorTree`. */
export const TREE = defineBuiltin({
  name: 'tree',
  needs: 'see',
  args: [['timeoutMs?', orElse(treeTimeoutType, TREE_TIMEOUT_MS)]],
  result: returns<ActorTree>(),
})

/** Returns `ActorVitals`. Without the right `logs`, a note replaces the error of each failing timer. */
export const VITALS = defineBuiltin({
  name: 'vitals',
  needs: 'see',
  args: [
    ['roundTripMs?', orElse(roundTripType, 0)],
    ['brief?', isTrue],
  ],
  result: returns<ActorVitals>(),
})

/** The calls of one function that have failed with the same text. */
export interface RecentError {
  readonly functionId: string
  readonly text: string
  readonly count: number
  /** The time of the latest, in milliseconds since the epoch. */
  readonly at: number
  /** The caller of the latest. Its name is empty if it is no live actor. */
  readonly caller: ActorRef
}

/** Errors in one answer. @limit Internal */
export const MAX_LISTED_ERRORS = 100

/** Returns the latest errors of the actor's functions, the newest first, as `{ functionId, text, count, at, caller }`. */
export const ERRORS = defineBuiltin({
  name: 'errors',
  needs: 'logs',
  args: [],
  result: returns<readonly RecentError[]>(),
})

/**
 * Streams batches of `{ event }`, `{ line }`, `{ discovery }` and `{ missed }`, history first. `request` is
 * `{ events, level, below, recent, discovery?, actors?, timeoutMs? }`; `below` includes descendants. The history also has
 * `{ silent: { actor, why } }` for each descendant that did not answer, within `timeoutMs` (default 1,000) in all.
 * Readers drop items that they do not know.
 *
 * @needs `see` for events, `logs` for lines
 */
export const OBSERVE = defineBuiltin({
  name: 'observe',
  kind: 'stream',
  needs: ([request]) => needsOfObserver(request),
  args: [['request', readRequest]],
  result: returns<readonly Observed[]>(),
})

/** Sets the log level of the actor and its descendants. */
export const SET_LOG_LEVEL = defineBuiltin({
  name: 'setLogLevel',
  needs: 'level',
  args: [
    ['level', option.checkedBy(checkLogLevel)],
    ['forMs?', option.checkedBy(checkLevelMs)],
    ['as?', unchecked<string>()],
  ],
})

function needsOfObserver(request: unknown): Need[] {
  const { events, level, discovery } = (request ?? {}) as Record<string, unknown>
  if (level === 'silent') return [events === false ? 'membership or see' : 'see']
  return events === false && discovery !== true ? ['logs'] : ['see', 'logs']
}

const requestShape = v.object({
  events: v.boolean,
  level: v.oneOf(...LOG_LEVELS),
  below: v.boolean,
  recent: v.integer(0, MAX_RECALLED_ITEMS),
  discovery: v.lenient(v.boolean),
  actors: v.nullish(v.list(v.string, MAX_NAMED_ACTORS)),
  timeoutMs: v.optional(v.number),
})

function readRequest(request: unknown): ObserveRequest {
  const {
    discovery = false,
    actors,
    timeoutMs,
    ...filter
  } = v.read(requestShape, request, (why) => new InvalidArgument(`an observe request is malformed: ${why}`))
  return {
    ...filter,
    discovery,
    ...(timeoutMs !== undefined && { timeoutMs: treeTimeoutType(timeoutMs, 'timeoutMs') }),
    ...(actors && { actors }),
  }
}
