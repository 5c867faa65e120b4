import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import type { ActorStats, CallStats, FunctionStats } from '../../node/actor/actor-stats.ts'
import { LatencyHistogram } from './latency-histogram.ts'
import type { CountedError, RecentErrors } from './recent-errors.ts'

/** Per-function counters. Further functions share the counter `*`. */
export const MAX_COUNTED_FUNCTIONS = 512

/** Fewer closed streams than this are not worth pruning. */
const MIN_PRUNED = 64

export type CallOutcome = 'succeeded' | 'failed' | 'cancelled'

/** Call counts by outcome, and their latencies. */
export class CallCounter {
  started = 0
  succeeded = 0
  failed = 0
  cancelled = 0
  readonly latency = new LatencyHistogram()
  /** Calls that ended in the current batch and have no recorded latency yet. */
  untimed = 0
  /** Made at the first failure of a served call. */
  errors: RecentErrors | undefined

  begin(): void {
    this.started += 1
  }

  end(outcome: CallOutcome): void {
    if (outcome === 'succeeded') this.succeeded += 1
    else if (outcome === 'failed') this.failed += 1
    else this.cancelled += 1
  }

  add(other: CallCounter): void {
    this.started += other.started
    this.succeeded += other.succeeded
    this.failed += other.failed
    this.cancelled += other.cancelled
    this.latency.add(other.latency)
  }

  read(): CallStats {
    const { started, succeeded, failed, cancelled } = this
    const inFlight = started - succeeded - failed - cancelled
    return { started, succeeded, failed, cancelled, inFlight, latency: this.latency.read() }
  }
}

/**
 * A `performance.now()` timestamp shared by a batch of calls. Reading the clock costs as much as all other counting, so
 * it is read once per batch.
 */
export class BatchTime {
  readonly at = performance.now()
}

/** Which call a stream belongs to. */
export interface StreamOf {
  readonly functionId: string
  /** Peer id of the other side. */
  readonly peer: string
  readonly role: 'caller' | 'callee'
}

/** An open stream, in both directions. */
export interface CountedStream {
  readonly itemsReceived: number
  readonly itemsSent: number
  readonly of: StreamOf | undefined
  /** When it was opened, on the clock of `performance.now()`. */
  readonly since: number
  readonly credit: { readonly items: number; readonly bytes: number }
  readonly queued: number
}

export interface FunctionError extends CountedError {
  readonly functionId: string
}

interface CountedFunction {
  readonly id: string
  readonly kind: FunctionStats['kind']
  readonly calls: CallCounter
}

/**
 * The counters of one actor.
 *
 * A call is recorded once, with its function; totals are added up when somebody reads them.
 */
export class Stats {
  /** Calls made to others. */
  readonly made = new CallCounter()
  /** Calls to functions that this actor does not serve. */
  readonly unnamed = new CallCounter()
  bytesReceived = 0
  bytesSent = 0
  callsRefused = 0
  streamsRefused = 0
  tracesMalformed = 0
  protocolErrors = 0
  peersDropped = 0
  /** Milliseconds since the epoch. */
  readonly since = Date.now()
  readonly #begin = performance.now()
  readonly #functions = new Map<string, CountedFunction>()
  /** Open streams. Their counts are summed on read, and added to the totals on close. */
  readonly #streams = new Set<CountedStream>()
  /** Closed streams whose consumers have items left to read. They are held weakly, because a consumer may never return. */
  #unread: WeakRef<CountedStream>[] = []
  #pruneAt = MIN_PRUNED
  #itemsReceived = 0
  #itemsSent = 0
  #moment: BatchTime | undefined
  readonly #untimed: CallCounter[] = []
  readonly #endMoment = (): void => {
    this.#time()
    this.#moment = undefined
  }

  /** Returns the current batch's timestamp, which lasts until the microtasks run. */
  now(): BatchTime {
    if (this.#moment !== undefined) return this.#moment
    queueMicrotask(this.#endMoment)
    this.#moment = new BatchTime()
    return this.#moment
  }

  /** Records the end of an outgoing call, timed at the batch that brought its reply. */
  madeEnded(began: BatchTime, outcome: CallOutcome): void {
    this.made.end(outcome)
    this.made.latency.record((this.now().at - began.at) * 1_000)
  }

  /**
   * Records the end of an incoming call. Synchronous replies are sent together at the end of their batch, so they are
   * timed together then.
   */
  servedEnded(calls: CallCounter, began: BatchTime, outcome: CallOutcome): void {
    calls.end(outcome)
    if (began !== this.#moment) {
      calls.latency.record((performance.now() - began.at) * 1_000)
      return
    }
    if (calls.untimed === 0) this.#untimed.push(calls)
    calls.untimed += 1
  }

  /** The counter of a function that has been called before. */
  known(id: string): CallCounter | undefined {
    return this.#functions.get(id)?.calls
  }

  streamOpened(stream: CountedStream): void {
    this.#streams.add(stream)
  }

  /** Returns the open streams, oldest first. */
  openStreams(): CountedStream[] {
    return [...this.#streams]
  }

  streamClosed(stream: CountedStream): void {
    if (!this.#streams.delete(stream)) return
    this.#itemsReceived += stream.itemsReceived
    this.#itemsSent += stream.itemsSent
    if (stream.queued > 0) {
      this.#unread.push(new WeakRef(stream))
      if (this.#unread.length >= this.#pruneAt) this.#pruneUnread()
    }
  }

  /** Returns a function's counter. Pass only ids that exist, so that peers cannot fill the table. */
  served(id: string, kind: FunctionStats['kind']): CallCounter {
    return (this.#functions.get(id) ?? this.#count(id, kind)).calls
  }

  /** @param brief leaves out each function's own counts, and the distribution of the calls made */
  read(brief = false): ActorStats {
    this.#time()
    const served = new CallCounter()
    served.add(this.unnamed)
    for (const { calls } of this.#functions.values()) served.add(calls)
    return {
      since: this.since,
      uptimeMs: Math.round(performance.now() - this.#begin),
      served: served.read(),
      made: brief ? withoutBuckets(this.made.read()) : this.made.read(),
      functions: brief ? [] : [...this.#functions.values()].map(readFunction),
      bytes: { received: this.bytesReceived, sent: this.bytesSent },
      streams: this.#readStreams(),
      refused: {
        calls: this.callsRefused,
        streams: this.streamsRefused,
        traces: this.tracesMalformed,
        protocolErrors: this.protocolErrors,
        peersDropped: this.peersDropped,
      },
    }
  }

  /** The latest errors of served calls, the newest first. Calls of functions that are not served have the id `?`. */
  readErrors(): FunctionError[] {
    return [...this.#functions.values(), { id: '?', calls: this.unnamed }]
      .flatMap(({ id, calls }) => calls.errors?.read().map((error) => ({ functionId: id, ...error })) ?? [])
      .reverse()
      .sort((a, b) => b.at - a.at)
  }

  #time(): void {
    if (this.#moment === undefined || this.#untimed.length === 0) return
    const us = (performance.now() - this.#moment.at) * 1_000
    for (const calls of this.#untimed) {
      calls.latency.record(us, calls.untimed)
      calls.untimed = 0
    }
    this.#untimed.length = 0
  }

  #readStreams(): ActorStats['streams'] {
    let [itemsReceived, itemsSent] = [this.#itemsReceived, this.#itemsSent]
    let queued = this.#unread.reduce((sum, stream) => sum + (stream.deref()?.queued ?? 0), 0)
    for (const stream of this.#streams) {
      queued += stream.queued
      itemsReceived += stream.itemsReceived
      itemsSent += stream.itemsSent
    }
    return { open: this.#streams.size, itemsReceived, itemsSent, queued }
  }

  #pruneUnread(): void {
    this.#unread = this.#unread.filter((stream) => (stream.deref()?.queued ?? 0) > 0)
    this.#pruneAt = Math.max(MIN_PRUNED, 2 * this.#unread.length)
  }

  #count(id: string, kind: FunctionStats['kind']): CountedFunction {
    const full = this.#functions.size >= MAX_COUNTED_FUNCTIONS - 1
    const key = full ? '*' : id
    return this.#functions.getOrInsertComputed(key, () => ({
      id: key,
      kind: full ? 'value' : kind,
      calls: new CallCounter(),
    }))
  }
}

function withoutBuckets(calls: CallStats): CallStats {
  return { ...calls, latency: { ...calls.latency, buckets: [] } }
}

function readFunction({ id, kind, calls }: CountedFunction): FunctionStats {
  const { latency, ...counts } = calls.read()
  const { buckets: _, ...summary } = latency
  return { id, kind, ...counts, latency: summary }
}

/** An outgoing call that has no outcome yet. */
export interface CallMade {
  readonly functionId: string
  readonly scope: CancelScope | undefined
  readonly actor: ActorRef
  /** On the clock of `performance.now()`. */
  readonly since: number
}

/** An incoming call that is running. */
export interface CallServed {
  readonly functionId: string
  /** Set for a call of an entity. */
  readonly key?: string | undefined
  /** Peer id of the caller. */
  readonly peer: string
  /** On the clock of `performance.now()`. */
  readonly since: number
}

/** The calls of one actor that have not ended. */
export interface ActiveCalls {
  readonly made: CallMade[]
  readonly served: CallServed[]
}
