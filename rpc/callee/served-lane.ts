import { Cancelled, describeError, LimitExceeded, ProtocolError } from '../../node/errors/errors.ts'
import { isTrace, type TraceSpan, tracing } from '../../node/scopes/tracing.ts'
import { LENDS_PORTALS } from '../access/loan-ids.ts'
import { borrowPortals, LOAN_OVER } from '../access/loans.ts'
import { FRAME_NEEDS, type Need } from '../access/needs.ts'
import { readUserCall } from '../access/users.ts'
import { encodeFailure } from '../codec/error-codec.ts'
import { HeapAccount, type HeapMeter, SMALL_VALUE_BYTES, tooLarge } from '../codec/heap-budget.ts'
import { type CallFrame, decodeCallFrame, isCallFrame, MAX_FIELDS_BYTES } from '../wire/call-frame.ts'
import { withArguments } from '../streams/argument-streams.ts'
import { isBuiltin } from '../functions/define-builtin.ts'
import { servedSpan } from '../tracing/call-span.ts'
import { CallWindow } from '../flow/call-window.ts'
import { FrameStream } from '../wire/frame-stream.ts'
import type { PeerAuth } from '../wire/tree-auth.ts'
import { LaneFrameReader } from '../wire/lane-frame-reader.ts'
import { MAX_OPEN_STREAMS, Multiplexer } from '../wire/multiplexer.ts'
import { assembling, type Reserve } from '../streams/assembly-budget.ts'
import { Channel } from '../streams/channel.ts'
import { cancelForCut } from '../streams/stream-cut.ts'
import type { ReadyRequest } from '../streams/large-values.ts'
import {
  CALL,
  type CallKind,
  type CallRequest,
  CANCEL,
  CANCEL_ACTOR,
  DESCRIBE,
  EXTEND,
  FAILURE,
  hasChannel,
  KINSHIP,
  MAX_REASON_CHARS,
  KINSHIP_BACK,
  PART_DATA,
  parseRequest,
  PING,
  PONG,
  REFUSAL,
  RESULT,
  STATS,
} from '../wire/protocol.ts'
import { Replies } from './replies.ts'
import type { Dispatcher } from './dispatcher.ts'
import { performStreaming } from './streaming-task.ts'
import { Task } from './task.ts'
import { TimeSlice } from './time-slice.ts'
import type { CallServed } from '../stats/stats.ts'
import { Fifo } from '../../node/async/fifo.ts'
import { TransientMap } from '../../node/async/transient-map.ts'
import type { Wire } from '../wire/wire.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { because } from '../../node/history/causes.ts'
import { forwardedTasks, mayIntercept } from '../functions/intercept.ts'
import { readMeta } from '../wire/call-meta.ts'

/** Calls that an actor runs for one peer at a time, beside its streams. More throw, but greenroom's callers wait before that. @limit Calls */
export const MAX_TASKS_PER_PEER = 8_192

/** The arguments of a plain call, or a function that starts a call with a channel. */
type Work = readonly unknown[] | (() => Promise<void>)

interface WaitingTask {
  readonly task: Task
  readonly work: Work
}

/** The serving side of one peer's lane. Each call becomes a task and gets exactly one reply. */
export class ServedLane {
  readonly #dispatcher: Dispatcher
  readonly #peer: string
  readonly #frames: FrameStream
  readonly #wire: Wire
  readonly #peerAuth: PeerAuth
  readonly #reader = new LaneFrameReader()
  /** Tasks that did not finish synchronously. */
  readonly #tasks = new TransientMap<number, Task>()
  /** Tasks that wait for the lane's next time slice. */
  readonly #waiting = new Fifo<WaitingTask>()
  readonly #replies: Replies
  readonly #reserve: Reserve
  readonly #slice: TimeSlice
  readonly #meterFor = (sentId: string): HeapMeter => {
    const functionId = this.#userCallOf(sentId)?.functionId ?? sentId
    return this.#dispatcher.budget.meter(
      this.#dispatcher.screen(this.#borrowerOf(functionId) ?? functionId, this.#peer),
    )
  }
  #channels: Multiplexer | undefined
  /** The grants that the peer has shown, not yet verified. */
  #grants: unknown
  /** The highest id of a call that has arrived. */
  #lastId = 0
  #hasAnsweredKinship = false
  #unlink: (() => void) | undefined
  /** Whether the peer has called more than the built-ins that run no user code. */
  hasUserCalls = false

  /** @param onClose called once, just before the peer's tasks are cancelled */
  constructor(
    wire: Wire,
    peer: string,
    dispatcher: Dispatcher,
    peerAuth: PeerAuth,
    onClose: (lane: ServedLane) => void,
  ) {
    this.#dispatcher = dispatcher
    this.#peer = peer
    this.#wire = wire
    this.#reserve = assembling.of(peer)
    this.#peerAuth = peerAuth
    const frames: FrameStream = new FrameStream(wire, {
      maxHeapBytes: MAX_FIELDS_BYTES,
      onBytes: (bytes, start, end) => this.#onBytes(bytes, start, end),
      onFrame: (frame) => this.#onFrame(frame),
      onChunkBytes: (bytes, isLast) => this.#channels!.onChunkBytes(bytes, isLast),
      onViolation: (error) => frames.sendControl([REFUSAL, 0, describeError(error).slice(0, MAX_REASON_CHARS)]),
      onClose: (error) => {
        this.#unlink?.()
        onClose(this)
        const gone = because(new Cancelled(peer.slice(-8), 'the caller is gone'), peer)
        for (const task of this.#tasks.values()) task.cancel(gone)
        this.#channels?.cut(error)
      },
    })
    this.#frames = frames
    this.#replies = new Replies(frames, peer, dispatcher, peerAuth, this.#tasks)
    this.#slice = new TimeSlice(
      () => dispatcher.stats.now(),
      dispatcher.latest,
      () => this.#startWaiting(),
    )
    if (!frames.closed) this.#unlink = dispatcher.scope.onCancel(() => this.#sendStopping())
  }

  /** Resolves when the peer stops sending. After {@link close}, this means that it has read the replies. */
  get ended(): Promise<void> {
    return this.#frames.ended
  }

  /** Leaves out placed actors, so that a hosting root gains no rights over their owner. */
  get sameTree(): boolean {
    return this.#peerAuth.sameTree && !this.#peerAuth.hasPeerKey
  }

  *activeCalls(): Generator<CallServed> {
    for (const { functionId, key, began } of this.#tasks.values())
      if (began !== undefined) yield { functionId, key, peer: this.#peer, since: began.at }
  }

  tasks(): Iterable<Task> {
    return this.#tasks.values()
  }

  greetGuard(): void {
    this.#dispatcher.guard?.greet(this.#peer, this.sameTree, this.#grants)
  }

  close(): void {
    this.#channels?.flush()
    this.#frames.close()
  }

  abort(error: Error): void {
    this.#frames.abort(error)
  }

  /** Tells the caller which calls will never start, since the actor may end without a reply to them. */
  #sendStopping(): void {
    const unstarted = [...this.#tasks.values()].flatMap(({ id, started }) => (started ? [] : id))
    this.#frames.sendControl([FAILURE, 0, this.#lastId, unstarted])
  }

  #onBytes(bytes: Uint8Array, start: number, end: number): boolean {
    const reader = this.#reader
    if (this.#channels !== undefined && reader.readChunk(bytes, start, end)) {
      this.#channels.onChunk(reader.id, reader.value as number)
      return true
    }
    const size = end - start
    // These arguments are flat, and take no more heap than bytes.
    const fits = size <= SMALL_VALUE_BYTES || size <= this.#dispatcher.budget.free
    if (!fits || !reader.readCall(bytes, start, end)) return this.#decodeCall(bytes, start, end)
    if (this.#userCallOf(reader.functionId) !== undefined) return this.#decodeCall(bytes, start, end)
    const task = this.#begin(reader.id, reader.functionId, reader.timeoutMs, 'value', reader.trace)
    if (size > SMALL_VALUE_BYTES) this.#accountOf(task).hold(size)
    this.#perform(task, reader.args)
    return true
  }

  #decodeCall(bytes: Uint8Array, start: number, end: number): boolean {
    if (!isCallFrame(bytes, start)) return false
    const frame = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start)
    this.#onCall(decodeCallFrame(frame, this.#meterFor))
    return true
  }

  #onCall({ fields, fieldBytes, heapBytes, refusal: ofArguments }: CallFrame): void {
    const sent = parseRequest(fields) as CallRequest
    const userCall = sent.kind === 'relay' ? undefined : this.#userCallOf(sent.functionId)
    const borrower = sent.kind === 'relay' ? undefined : this.#borrowerOf(userCall?.functionId ?? sent.functionId)
    const functionId = borrower ?? userCall?.functionId
    const request = functionId === undefined ? sent : { ...sent, functionId }
    // A relayed call counts towards its function only in the actors that run it.
    const what = request.kind === 'relay' ? `a relay of ${request.functionId}` : request.functionId
    const task = this.#begin(request.id, what, request.timeoutMs, request.kind, request.trace)
    task.user = userCall?.user
    try {
      if (request.isNarrow !== undefined) this.#openChannel(task, request)
    } catch (error) {
      this.#channels!.write(task.id)
      return this.#replies.fail(task, error)
    }
    const refusal = ofArguments ?? this.#takeMeta(task, request.meta)
    // A call keeps its fields while it waits for its streams, even a refused one.
    const { free } = this.#dispatcher.budget
    if (fieldBytes > Math.max(free, SMALL_VALUE_BYTES))
      return this.#replies.fail(task, refusal ?? tooLarge(Math.max(free, 0)))
    if (heapBytes > SMALL_VALUE_BYTES) this.#accountOf(task).hold(heapBytes)
    if (refusal !== undefined && request.kind === 'value') return this.#replies.fail(task, refusal)
    if (borrower === undefined && request.kind === 'value' && isWhole(request)) return this.#perform(task, request.args)
    const start = (): Promise<void> => this.#performStreaming(task, request, refusal, borrower !== undefined)
    // A libp2p stream of the call must be claimed at once, because only a few may wait for that.
    if (task.channel === undefined || !isWhole(request)) void start()
    else this.#perform(task, start)
  }

  /** @throws LimitExceeded */
  #openChannel(task: Task, { isNarrow, adapts }: CallRequest): void {
    this.#channels ??= new Multiplexer(this.#wire, this.#frames)
    const onClose = this.#dispatcher.guests?.beginStream(true)
    try {
      task.channel = new Channel(this.#channels.open(task.id, isNarrow), { onClose }, this.#reserve, true)
    } catch (error) {
      onClose?.()
      throw error
    }
    task.channel.onCut = (cause) => cancelForCut(task, this.#peer, cause)
    task.channel.beginOnLane(task.kind, 'callee', adapts)
  }

  /** Ignores a guest's `meta`. Returns the error with which to refuse the call, if it is invalid. */
  #takeMeta(task: Task, meta: unknown): unknown {
    try {
      if (meta !== undefined && this.#dispatcher.guests === undefined) task.meta = readMeta(meta)
      return undefined
    } catch (error) {
      return error
    }
  }

  #accountOf(task: Task): HeapAccount {
    task.heap ??= new HeapAccount(this.#dispatcher.budget)
    return task.heap
  }

  #onFrame(frame: unknown): void {
    const request = parseRequest(frame)
    if (request.type !== CALL && this.#refuses(request.id, FRAME_NEEDS[request.type])) return
    switch (request.type) {
      case CALL:
        throw new ProtocolError('a CALL frame has the wrong shape')
      case CANCEL:
        this.#tasks.get(request.id)?.cancel(because(new Cancelled(request.by, request.why), request.cause))
        return
      case EXTEND:
        this.#tasks.get(request.id)?.arm(request.timeoutMs, this.#dispatcher.self)
        return
      case CANCEL_ACTOR:
        this.#frames.send([RESULT, request.id, undefined])
        this.#dispatcher.cancelActor(new Cancelled(request.by, request.why), this.#peer)
        return
      case DESCRIBE: {
        const { guard } = this.#dispatcher
        const visible = this.#dispatcher.describe().filter(({ id }) => guard?.allows(this.#peer, `call ${id}`) ?? true)
        this.#frames.send([RESULT, request.id, visible])
        return
      }
      case STATS:
        this.#frames.send([RESULT, request.id, this.#dispatcher.readStats()])
        return
      case PING:
        this.#onPing()
        return
      case PONG:
        this.#frames.callWindow?.onPong()
        return
      case KINSHIP:
        this.#authenticate(request.proof)
        if (this.#dispatcher.guests === undefined) this.#grants = request.grants
        this.greetGuard()
    }
  }

  /** A caller that sends PINGs also answers them, so the replies get a window too. */
  #onPing(): void {
    const { link } = this.#wire
    if (link === undefined) throw new ProtocolError('received a PING that was not negotiated')
    this.#frames.callWindow ??= new CallWindow(this.#frames, link.budget)
    this.#frames.callWindow.onPing()
  }

  /** Answers a request with FAILURE if the peer lacks the right for it. */
  #refuses(id: number, need: Need): boolean {
    try {
      this.#dispatcher.guard?.require(this.#peer, need)
      return false
    } catch (error) {
      this.#frames.send([FAILURE, id, encodeFailure(error, this.#dispatcher.self, false), null, true])
      return true
    }
  }

  /** Only a member may name a user. A guest's id stays whole, and its gateway refuses it. */
  #userCallOf(sentId: string): ReturnType<typeof readUserCall> {
    return this.#dispatcher.guests === undefined ? readUserCall(sentId) : undefined
  }

  /** The function that a call lends portals to. Undefined for an ordinary call, as of a function named `portals`. */
  #borrowerOf(sentId: string): string | undefined {
    if (this.#dispatcher.borrow === undefined || !sentId.endsWith(LENDS_PORTALS)) return undefined
    const functionId = sentId.slice(0, -LENDS_PORTALS.length)
    return functionId.includes('#') ? functionId : undefined
  }

  async #performWithPortals(task: Task, ready: ReadyRequest): Promise<unknown> {
    const life = new CancelScope()
    try {
      const args = borrowPortals(ready.args, life, (loan) => this.#dispatcher.borrow!(this.#peer, loan))
      return await this.#performReady(task, { ...ready, args })
    } finally {
      life.cancel(LOAN_OVER)
    }
  }

  /**
   * Answers a valid same-tree proof with this actor's own. Any first proof gets an answer, to say that the lane takes
   * channels. A member also waits for the caller to read the acceptance of a stream. A gateway does not.
   */
  #authenticate(proof: unknown): void {
    const peerAuth = this.#peerAuth
    if (peerAuth.sameTree) return
    peerAuth.verify(proof)
    const waits = this.#dispatcher.guests === undefined
    const offers = [waits, true, this.#wire.link !== undefined]
    if (peerAuth.sameTree) this.#frames.sendSoon([KINSHIP_BACK, 0, peerAuth.proof, ...offers])
    else if (!this.#hasAnsweredKinship) this.#frames.sendSoon([KINSHIP_BACK, 0, null, ...offers])
    this.#hasAnsweredKinship = true
  }

  #begin(id: number, functionId: string, timeoutMs: number, kind: CallKind, trace: unknown): Task {
    if (this.#tasks.has(id)) throw new ProtocolError(`request id ${id} is in use`)
    if (id > this.#lastId) this.#lastId = id
    if (this.#wire.traffic !== undefined) this.#wire.traffic.calls += 1
    let { scope } = this.#dispatcher
    const { builtins } = this.#dispatcher
    const served = scope.cancelled ? builtins.declarationOf(functionId)?.whileStopping : undefined
    if (served === 'everyone' || (served === 'own tree' && this.#peerAuth.sameTree)) scope = CancelScope.beside(scope)
    const span = tracing === undefined && trace === undefined ? undefined : this.#spanOf(functionId, kind, trace)
    const task = new Task(scope, id, functionId, this.#peer, span)
    task.kind = kind
    task.isEndless = hasChannel(kind)
    if (task.isEndless) this.#replies.streams += 1
    if (mayIntercept() && this.#dispatcher.guests !== undefined) forwardedTasks.add(task)
    if (timeoutMs > 0) task.arm(timeoutMs, this.#dispatcher.self)
    this.hasUserCalls ||= builtins.runsUserCode(functionId)
    this.#dispatcher.began(task)
    return task
  }

  #spanOf(functionId: string, kind: CallKind, trace: unknown): TraceSpan | undefined {
    const from = isTrace(trace) ? trace : undefined
    if (trace !== undefined && from === undefined) this.#dispatcher.stats.tracesMalformed += 1
    if (tracing === undefined || isBuiltin(functionId)) return undefined
    return servedSpan(tracing, functionId, kind, this.#dispatcher.self, this.#peer, from)
  }

  /** Starts a call, or lets it wait for its turn; one above the limit is refused at once. */
  #perform(task: Task, work: Work): void {
    if (!this.#slice.spent || this.#isOverloaded()) return this.#start(task, work)
    this.#tasks.set(task.id, task)
    this.#waiting.push({ task, work })
  }

  #startWaiting(): void {
    while (!this.#slice.spent) {
      const next = this.#waiting.shift()
      if (next === undefined) return
      this.#tasks.delete(next.task.id)
      this.#start(next.task, next.work)
    }
  }

  #start(task: Task, work: Work): void {
    if (typeof work !== 'function') return this.#slice.began(this.#run(task, work))
    void work()
    this.#slice.began(true)
  }

  /**
   * Runs the function and replies with its value or error. A synchronous reply joins the current batch. Returns true if
   * the function is asynchronous.
   */
  #run(task: Task, args: readonly unknown[]): boolean {
    let value: unknown
    try {
      this.#assertStartable(task)
      this.#dispatcher.guard?.admit(task, task.functionId, args, this.#dispatcher.builtins)
      const { call } = this.#dispatcher.admit(task.functionId, 'value', this.#peer)
      task.started = true
      value = task.serve(() => adoptThenable(call(...args)))
    } catch (error) {
      this.#replies.fail(task, error)
      return false
    }
    if (!(value instanceof Promise)) {
      this.#replies.succeed(task, value)
      return false
    }
    this.#tasks.set(task.id, task)
    void value.then(
      (result) => this.#replies.succeed(task, result),
      (error: unknown) => this.#replies.fail(task, error),
    )
    return true
  }

  /** A call whose data or arguments have streams of their own. */
  async #performStreaming(task: Task, request: CallRequest, refusal: unknown, borrows: boolean): Promise<void> {
    const { arrivals } = this.#dispatcher
    try {
      this.#assertStartable(task)
      this.#tasks.set(task.id, task)
      if (refusal !== undefined) throw refusal
      this.#accountOf(task).most = this.#dispatcher.screen(request.functionId, this.#peer)
      const perform = (ready: ReadyRequest): Promise<unknown> =>
        borrows ? this.#performWithPortals(task, ready) : this.#performReady(task, ready)
      const run = (): Promise<unknown> =>
        isWhole(request) ? perform(request) : withArguments(request, arrivals, this.#peer, task, perform)
      this.#replies.succeed(task, await (task.span === undefined ? run() : task.span.run(run)))
    } catch (error) {
      // The caller reads the outcome only after the channel has ended, so even a refused call claims it.
      if (hasChannel(task.kind) && this.#tasks.has(task.id))
        task.channel ??= await arrivals.expect(this.#peer, task.id, PART_DATA, task).catch(() => undefined)
      this.#replies.fail(task, error)
    }
  }

  /** It is not async, because a stream would keep each waiting function in memory. */
  #performReady(task: Task, request: ReadyRequest): Promise<unknown> {
    const dispatcher = this.#dispatcher
    if (request.kind === 'relay') {
      task.throwIfCancelled()
      // The targets see this root as their caller.
      dispatcher.guard?.admitRelay(task, request.functionId, dispatcher.builtins)
      task.started = true
      return dispatcher.relays.perform(this.#peer, request, task, this.#peerAuth.seesStacks)
    }
    if (hasChannel(request.kind) && task.channel === undefined) return this.#performOnArrival(task, request)
    // The caller may have been told by now that this call will not start.
    task.throwIfCancelled()
    dispatcher.guard?.admit(task, request.functionId, request.args, dispatcher.builtins)
    const exposed = dispatcher.admit(request.functionId, request.kind, this.#peer)
    task.started = true
    if (task.channel !== undefined) return performStreaming(exposed, request, task.channel, task)
    return task.serve(async () => await exposed.call(...request.args))
  }

  /** A caller of the last release opens a libp2p stream for each channel. */
  async #performOnArrival(task: Task, request: ReadyRequest): Promise<unknown> {
    task.channel = await this.#dispatcher.arrivals.expect(this.#peer, task.id, PART_DATA, task)
    return await this.#performReady(task, request)
  }

  get #load(): number {
    return this.#tasks.size - Math.min(this.#replies.streams, MAX_OPEN_STREAMS)
  }

  #isOverloaded(): boolean {
    const { guests } = this.#dispatcher
    return this.#load >= MAX_TASKS_PER_PEER || (guests !== undefined && guests.unanswered > guests.maxUnanswered)
  }

  #assertStartable(task: Task): void {
    task.throwIfCancelled()
    if (!this.#isOverloaded()) return
    this.#dispatcher.stats.callsRefused += 1
    const load = this.#load
    if (load < MAX_TASKS_PER_PEER)
      throw new LimitExceeded('GUEST_CALLS', 'too many calls wait under this invitation or login: await some first')
    throw new LimitExceeded('MAX_TASKS_PER_PEER', `${load} calls of one caller run in ${this.#dispatcher.self.name}`)
  }
}

/** Answers a lane's first frame with a reason, and serves nothing. A caller does not read before it has sent that. */
export function refuseLane(wire: Wire, why: string): void {
  const frames = new FrameStream(wire, {
    maxHeapBytes: MAX_FIELDS_BYTES,
    onFrame() {
      frames.sendControl([REFUSAL, 0, why])
      frames.close()
    },
    onClose() {},
  })
}

/** Whether all arguments have come with the request. */
function isWhole(request: CallRequest): request is ReadyRequest {
  return request.streams.length === 0 && request.args !== null
}

/** Turns a thenable into a promise. A lazy one, such as a query, then begins in the current context. */
function adoptThenable(value: unknown): unknown {
  return isThenable(value) ? Promise.resolve(value) : value
}

function isThenable(value: unknown): boolean {
  return typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function'
}
