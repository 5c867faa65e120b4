import type { ActorRef } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionType } from '../../node/input/read-options.ts'
import type { LiveStats } from '../../telemetry/live-stats.ts'
import type { RestartRecord } from './restart-record.ts'
import type { StartMethod } from './start-method.ts'

/** Children per described tree. The rest are counted. @limit Internal */
export const MAX_TREE_CHILDREN = 2_000
/** A described tree lists this many of an actor's oldest waits, and as many calls and nurseries. @limit Internal */
export const MAX_TREE_ENTRIES = 50
/** Latest ended children per nursery. @limit Internal */
export const MAX_TREE_ENDED = 10
/** Waits, calls and ended children per tree. The rest are counted. @limit Internal */
export const MAX_TREE_ALL_ENTRIES = 20_000
/** Characters per text in a tree. @limit Internal */
export const MAX_TREE_TEXT = 200
/** Highest timeout of `describeTree`. @limit Option */
export const MAX_TREE_TIMEOUT_MS = 60_000
/** The default timeout of `describeTree`. Each level gives its children 0.75 of its own time. @limit Option */
export const TREE_TIMEOUT_MS = 1_000

/** A plain-data snapshot of an actor, its waits and its descendants. Times are milliseconds since 1970. */
export interface ActorTree extends ActorRef {
  readonly pid: number
  /** When the snapshot was taken. */
  readonly at: number
  /** When the actor started. */
  readonly since: number
  /** Who cancelled the actor and why, if it was cancelled. */
  readonly cancelled: string | undefined
  /** Outgoing calls, sleeps and waits for actors: at most 50, oldest first. */
  readonly waits: readonly PendingWait[]
  /** Incoming calls in progress: at most 50, oldest first. */
  readonly serves: readonly ServedCall[]
  /** Its sharded kinds, presences and shared maps. Absent if there are none. */
  readonly live?: readonly LiveStats[]
  /** Open nurseries: at most 50, outermost first. */
  readonly nurseries: readonly NurseryTree[]
  /** Number of entries omitted from `waits`, `serves` and `nurseries`. */
  readonly leftOut: number
}

/** An operation that an actor is waiting for. */
export interface PendingWait {
  /** A description of at most 200 characters, such as `calling hall#sing in tenor`. */
  readonly what: string
  readonly since: number
  /** The callee, if the operation is a call. */
  readonly actor?: ActorRef
  /** The key of the entity or workflow run that is called, cut to 100 characters. */
  readonly key?: string
}

/** An incoming call in progress. */
export interface ServedCall {
  readonly functionId: string
  /** The key of the entity or workflow run that is called, cut to 100 characters. */
  readonly key?: string
  /** The name is empty if the caller is not a known actor of the mesh. */
  readonly caller: ActorRef
  readonly since: number
}

/** An open nursery. */
export interface NurseryTree {
  /** The name of the pool that it is a part of, if any. A pool has a nursery for its body, and one for each worker. */
  readonly pool?: string
  readonly since: number
  /** Who cancelled the nursery and why, if it was cancelled. */
  readonly cancelled: string | undefined
  /** Live children, in start order. */
  readonly children: readonly ChildTree[]
  /** Ended children: at most 10, latest first. */
  readonly ended: readonly EndedChild[]
  /** Number of live children omitted. */
  readonly leftOut: number
}

/** A child that has ended and will not be restarted. */
export interface EndedChild extends ActorRef {
  readonly kind: 'actor' | 'one-shot' | 'task'
  readonly since: number
  readonly endedAt: number
  /** `done`: ended by itself without an error. `cancelled`: ended on request. `failed`: threw or died. */
  readonly outcome: 'done' | 'cancelled' | 'failed'
  /** The error, or who cancelled the child and why. At most 200 characters. */
  readonly why: string | undefined
  readonly restarts: number
}

/** A live child of a nursery. */
export interface ChildTree extends ActorRef {
  readonly kind: 'actor' | 'one-shot' | 'task'
  /** The hosting root of an actor started with `on`. */
  readonly hostingRoot?: ActorRef | undefined
  readonly outcome: 'starting' | 'running' | 'restarting'
  readonly pid: number | undefined
  /** Missing for a task. */
  readonly startMethod: StartMethod | undefined
  readonly since: number
  readonly restarts: number
  /** Missing if the child was never restarted. Its `why` has at most 200 characters. */
  readonly lastRestart?: RestartRecord
  /** The child's own snapshot. Missing for a task, or if the actor did not answer. */
  readonly actor?: ActorTree
  /** Why a running actor has no snapshot. */
  readonly silent?: string
}

/** Size and time limits of a tree request. */
export interface TreeBounds {
  readonly timeoutMs: number
  /** Maximum children to list. */
  readonly children: number
  /** Maximum waits, served calls and ended children to list. Default {@link MAX_TREE_ALL_ENTRIES}. */
  readonly entries?: number
}

/** A child actor that can be asked for its tree. */
export interface Describable {
  readonly pid: number | undefined
  /** The hosting root of an actor started with `on`. */
  readonly host: ActorRef | undefined
  readonly startMethod: StartMethod
  /** @throws Error when it does not answer in time */
  describe(bounds: TreeBounds): Promise<ActorTree>
}

/** Validates the timeout of a tree request, in milliseconds. */
export const treeTimeoutType: OptionType<number> = option.orDuration(
  option.number(`above 0 and at most ${MAX_TREE_TIMEOUT_MS}`, (ms) => ms > 0 && ms <= MAX_TREE_TIMEOUT_MS),
)
