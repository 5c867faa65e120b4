import { MAX_MODULES } from '../../discovery/records/overflow.ts'
import * as option from '../../node/input/option-types.ts'
import type { CycleProbe } from '../../patterns/cycles/probes.ts'
import { defineBuiltin, returns, rightTo, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { FeedChange, FeedNews } from './protocol.ts'

/**
 * Serves many watches of `KIND#$watch` or `KIND#$presence` on one stream; see [Feeds](#feeds).
 *
 * @needs membership, and `call` of that function
 */
export const ENTITY_FEED = defineBuiltin({
  name: 'entityFeed',
  kind: 'stream',
  // A guest must not name users.
  needs: ([id]) => ['membership', rightTo('call', id)],
  args: [
    ['function', option.string()],
    ['changes', unchecked<AsyncIterable<readonly FeedChange[]>>()],
  ],
  result: returns<FeedNews>(),
})

/** Returns nothing. Passes `{ id, from, to, hops }` on to the entities that the running call of `to` is calling. */
export const ENTITY_PROBE = defineBuiltin({
  name: 'entityProbe',
  needs: 'membership',
  args: [['probe', unchecked<CycleProbe>()]],
})

/** Returns whether this replica's store has the mark that the caller has written, or null if it has no store. */
export const ENTITY_MARK = defineBuiltin({
  name: 'entityMark',
  needs: 'membership',
  args: [['id', option.string(64)]],
  result: returns<boolean | null>(),
})

/** Returns the id of the store that this machine remembers for each kind, or an empty string. */
export const ENTITY_STORES = defineBuiltin({
  name: 'entityStores',
  needs: 'membership',
  args: [['kinds', option.list(option.string(64), MAX_MODULES)]],
  result: returns<string[]>(),
})

/** Names a timer or send in the store. */
export interface TimerNotice {
  readonly path: string
  readonly name: string
  readonly id: string
  readonly due: number
  /** The peer ids of replicas that are silent, or whose code cannot run it. */
  readonly passed?: readonly string[]
  /** The packed body of a small timer that has just been committed. */
  readonly call?: string | undefined
}

/** What one replica tells another about the timers of a kind. */
export interface TimerNews {
  readonly kind: string
  readonly timers: readonly TimerNotice[]
  /** Whether the sender has just polled the store for all replicas. */
  readonly hasPolled: boolean
  /** Whether earlier notices were dropped or lost. */
  readonly hasMissed: boolean
}

/** Has this replica read and run the timers in `{ kind, timers, hasPolled, hasMissed }`. Returns false if it has no store. */
export const ENTITY_TIMERS = defineBuiltin({
  name: 'entityTimers',
  needs: 'membership',
  args: [['news', unchecked<TimerNews>()]],
  result: returns<boolean>(),
})

/** Paths in one `entityChanged`. @limit Internal */
export const MAX_CHANGED_PATHS = 256

// The last release gives a queue's slots only to a replica that has answered true.
/** Has this replica drop these entities from its cache, and read those again that are watched there. Returns true, or nothing if it has no store. */
export const ENTITY_CHANGED = defineBuiltin({
  name: 'entityChanged',
  needs: 'membership',
  args: [['paths', option.list(option.string(), MAX_CHANGED_PATHS)]],
  result: returns<true | undefined>(),
})

/** Returns nothing. Brings `{ workflow, room, hints }` about a workflow's queue from another of its replicas. */
export const ENTITY_QUEUE = defineBuiltin({
  name: 'entityQueue',
  needs: 'membership',
  args: [['news', unchecked<unknown>()]],
})
