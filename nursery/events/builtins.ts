// The built-ins that observe an actor.
import { checkLevelMs, checkLogLevel, type LogLevel } from '../../node/actor/log.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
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

/** Returns `ActorVitals`. */
export const VITALS = defineBuiltin({
  name: 'vitals',
  needs: 'see',
  args: [
    ['roundTripMs?', orElse(roundTripType, 0)],
    ['brief?', isTrue],
  ],
  result: returns<ActorVitals>(),
})

/**
 * Streams batches of `{ event }`, `{ line }`, `{ discovery }` and `{ missed }`, history first. `request` is
 * `{ events, level, below, recent, discovery?, actors?, timeoutMs? }`; `below` includes descendants. The history also has
 * `{ silent: { actor, why } }` for each descendant that did not answer, within `timeoutMs` (default 1,000) in all.
 * Readers drop items that they do not know. Acts other than `cancel`, `kill`, `call` and `logLevel` travel as the nearest
 * of those, with their own `{ act, what }` in the event's `original`.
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

function readRequest(request: unknown): ObserveRequest {
  const {
    events,
    level,
    below,
    recent,
    discovery = false,
    actors,
    timeoutMs,
  } = (request ?? {}) as Record<string, unknown>
  if (typeof events !== 'boolean' || typeof below !== 'boolean')
    throw new InvalidArgument('an observe request needs the boolean fields events and below')
  checkLogLevel(level as LogLevel)
  if (!(Number.isInteger(recent) && (recent as number) >= 0 && (recent as number) <= MAX_RECALLED_ITEMS))
    throw new InvalidArgument(`recent must be an integer from 0 to ${MAX_RECALLED_ITEMS}`)
  const isList = Array.isArray(actors) && actors.length <= MAX_NAMED_ACTORS
  if (actors !== undefined && actors !== null && !(isList && actors.every((one) => typeof one === 'string')))
    throw new InvalidArgument(`actors must be a list of at most ${MAX_NAMED_ACTORS} names or peer ids`)
  return {
    events,
    level: level as LogLevel,
    below,
    recent: recent as number,
    discovery: discovery === true,
    ...(timeoutMs === undefined ? {} : { timeoutMs: treeTimeoutType(timeoutMs, 'timeoutMs') }),
    ...(isList ? { actors: actors as string[] } : {}),
  }
}
