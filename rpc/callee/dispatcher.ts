import type { ActorStats } from '../../node/actor/actor-stats.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRef, Cancelled } from '../../node/errors/errors.ts'
import type { Guard } from '../access/guard.ts'
import type { Borrowing } from '../access/loans.ts'
import type { HeapBudget } from '../codec/heap-budget.ts'
import type { BroadcastRelay } from './broadcast-relay.ts'
import type { ExposedFunction } from '../functions/exposed.ts'
import type { CallKind, FunctionDescription } from '../wire/protocol.ts'
import type { CallOutcome, Stats } from '../stats/stats.ts'
import type { StreamArrivals } from '../streams/stream-arrivals.ts'
import type { Task } from './task.ts'
import type { LatestCalls } from './time-slice.ts'
import type { Builtins } from '../functions/builtins.ts'

/** What the connections of one invitation share. */
export interface GuestLoad {
  /** For the arguments of their calls. */
  readonly heap: HeapBudget
  /** Their calls that have no reply yet, started or not. */
  unanswered: number
  /** Beyond this many, calls are refused at once. */
  readonly maxUnanswered: number
  /** Counts a stream until the result is called. @throws LimitExceeded */
  beginStream(isOnLane: boolean): () => void
}

/** The part of the callee that a served lane uses. */
export interface Dispatcher {
  readonly self: ActorRef
  /** The scope that tasks run in: the actor's. */
  readonly scope: CancelScope
  readonly arrivals: StreamArrivals
  /** Forwards broadcasts to this actor's descendants. */
  readonly relays: BroadcastRelay
  readonly builtins: Builtins
  guard?: Guard | undefined
  /** Opens a portal that a peer has lent. */
  readonly borrow?: ((lender: string, loan: Borrowing) => unknown) | undefined
  /** Set if the callers are guests, who have no grants. */
  readonly guests: GuestLoad | undefined
  /** The heap for the arguments of running calls. */
  readonly budget: HeapBudget
  /** Checks a call before its arguments are decoded, and returns the heap bytes that they may take. @throws NotGranted */
  screen(functionId: string, peer: string): number
  /** Looks up a function. @throws NotExposed, InvalidArgument if it is not served or has another kind */
  admit(functionId: string, kind: CallKind, peer: string): ExposedFunction
  readonly stats: Stats
  describe(): FunctionDescription[]
  readStats(): ActorStats
  readonly latest: LatestCalls
  cancelActor(reason: Cancelled, peer: string): void
  /** Whether calls that this cancel ends get no reply, because the actor is dying. */
  isSilent(reason: Cancelled | undefined): boolean
  began(task: Task): void
  ended(task: Task, outcome: CallOutcome, error?: unknown): void
}
