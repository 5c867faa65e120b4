import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, type ActorRef, Cancelled, LimitExceeded, ProtocolError } from '../../node/errors/errors.ts'
import { tracing } from '../../node/scopes/tracing.ts'
import { noteSource } from '../streams/argument-pumps.ts'
import { MAX_RELAYS_PER_PEER } from '../streams/broadcast.ts'
import { CallQueue, MAX_CALLS_WAITING } from './call-queue.ts'
import { decodeFailure } from '../codec/error-codec.ts'
import { FrameStream } from '../wire/frame-stream.ts'
import type { Acquaintance } from '../wire/tree-auth.ts'
import { LaneFrameReader } from '../wire/lane-frames.ts'
import { CallsInFlight } from './calls-in-flight.ts'
import { type CallCarrier, PendingCall } from './pending-call.ts'
import { fetchLargeOutcome, type OpenPart, sendLargeArguments } from '../streams/large-values.ts'
import { Places } from '../queues/semaphore.ts'
import {
  type CallKind,
  CANCEL,
  FAILURE,
  KINSHIP,
  KINSHIP_BACK,
  LARGE_OUTCOME,
  type LaneReply,
  MAX_WORDS,
  parseReply,
  REFUSAL,
  RESULT,
  type StreamArgument,
} from '../wire/protocol.ts'
import { sendRequest, transferableArguments } from './request.ts'
import type { Stats } from '../stats/stats.ts'
import { RequestInTrace } from './traced-call.ts'
import type { CallMade } from '../stats/active-calls.ts'
import type { PeerTraffic, Wire } from '../wire/wire.ts'

/**
 * Streams that are being opened at a time; more wait their turn. A quarter of what a callee lets wait for their call:
 * with each round trip as many follow before those ahead have said which call they are for.
 */
export const MAX_STREAMS_OPENING = 64

export interface LaneOptions {
  readonly peer: ActorRef
  /** The lane whose place it takes: what the peer bounds is bounded for both of them together. */
  readonly before?: Lane | undefined
  /** Gives request ids, from 1 on, that are unique among all lanes of this process. */
  readonly nextId: () => number
  readonly acquaintance: Acquaintance
  readonly stats: Stats
  /** Called once; what it gives, if anything, tells in place of the lane how the peer died. */
  readonly onClose: () => Promise<ActorDied | undefined>
  /** Opens a stream for a part of a call that is too large for the lane. */
  readonly openPart: OpenPart
  /** A suffix for the message of a lost call. */
  readonly explainLoss?: () => string
}

/**
 * The calling side of one long-lived stream to another actor: requests out, results, errors and acknowledgements in.
 *
 * It takes calls before its stream is open. Those that cannot be sent at once wait in one line, whatever they wait for,
 * so that calls start over there in the order in which they were made here.
 */
export class Lane implements CallCarrier {
  readonly peer: ActorRef
  /** Of the streams that are being opened for calls of this lane. */
  readonly openings: Places
  /** Of the relays that run over there. */
  readonly relays: Places
  readonly #acquaintance: Acquaintance
  readonly stats: Stats
  readonly #nextId: () => number
  readonly #onClose: () => Promise<ActorDied | undefined>
  readonly #openPart: OpenPart
  readonly #explainLoss: () => string
  readonly #reader = new LaneFrameReader()
  readonly #inFlight = new CallsInFlight()
  readonly #line = new CallQueue()
  readonly #opened = Promise.withResolvers<void>()
  #frames: FrameStream | undefined
  #traffic: PeerTraffic | undefined
  #closed = false
  #draining = false
  #refusal: ProtocolError | undefined
  /** Another one has its places: whoever waits for one goes on to wait. */
  #replaced = false
  #retired = false

  constructor({ peer, before, acquaintance, stats, nextId, onClose, openPart, explainLoss = () => '' }: LaneOptions) {
    if (before !== undefined) before.#replaced = true
    this.#openPart = openPart
    this.#explainLoss = explainLoss
    this.peer = peer
    this.#acquaintance = acquaintance
    this.stats = stats
    this.#nextId = nextId
    this.#onClose = onClose
    this.openings = before?.openings ?? new Places(MAX_STREAMS_OPENING, MAX_CALLS_WAITING, () => this.#full())
    this.relays = before?.relays ?? new Places(MAX_RELAYS_PER_PEER, MAX_CALLS_WAITING, () => this.#full())
    // Whoever needs the lane open asks for it; calls that wait are told themselves.
    this.#opened.promise.catch(() => {})
  }

  get closed(): boolean {
    return this.#closed
  }

  /** Whether failures that are sent to the peer carry stacks. */
  get peerSeesStacks(): boolean {
    return this.#acquaintance.seesStacks
  }

  /** Whether it is open: calls wait for nothing but places and room. */
  get live(): boolean {
    return this.#frames !== undefined && !this.#closed
  }

  /** Resolves when it is open. @throws Error what {@link fail} was given */
  get opened(): Promise<void> {
    return this.#opened.promise
  }

  /** It is open: what waits is sent. */
  open(wire: Wire): void {
    if (this.#closed) return wire.close()
    const frames = new FrameStream(wire, {
      onBytes: (bytes, start, end) => this.#onBytes(bytes, start, end),
      onFrame: (frame) => this.#onReply(parseReply(frame)),
      onClose: (error) => this.#onFramesClose(frames, error),
    })
    this.#frames = frames
    this.#traffic = wire.traffic
    frames.sendSoon([KINSHIP, 0, this.#acquaintance.proof])
    this.#opened.resolve()
    this.#pump()
  }

  /** It could not be opened: nothing of what waits was sent. */
  fail(error: Error): void {
    if (this.#closed) return
    this.#closed = true
    this.#opened.reject(error)
    for (const call of this.#line.clear()) call.reject(error)
    this.openings.admitAll()
  }

  /** Takes no more calls, and ends with the last one that it has. */
  retire(): void {
    this.#retired = true
    this.#endIfDone()
  }

  close(): void {
    if (this.#frames === undefined) this.fail(this.#gone(undefined, false))
    else this.#frames.close()
  }

  /** Sends a call, now or in its turn; whatever prevents that becomes its outcome. */
  send(call: PendingCall): void {
    if (call.settled) return
    call.waitFor(this)
    if (this.#closed) call.reject(this.#gone(undefined, false))
    else if (this.#line.size === 0 && this.#ready()) this.#transmit(call)
    else if (this.#line.offer(call)) this.#awaitRoom()
    else call.reject(this.#full())
  }

  /**
   * Starts a call; resolves when it is sent. From then on its caller sees to its cancel.
   *
   * @throws InvalidArgument when an argument cannot travel
   * @throws LimitExceeded when too many calls wait, or the arguments are larger than a frame
   */
  async start(
    functionId: string,
    args: readonly unknown[],
    kind: CallKind,
    scope: CancelScope,
    streams?: readonly StreamArgument[],
  ): Promise<PendingCall> {
    const values = transferableArguments(args)
    scope.throwIfCancelled()
    const call =
      tracing === undefined
        ? new PendingCall(functionId, values, kind, scope, streams)
        : new RequestInTrace(tracing, functionId, values, kind, scope, streams)
    // Whoever started the call looks at the outcome later, or never when it left a stream early.
    call.outcome.catch(() => {})
    scope.link(call)
    this.send(call)
    await call.untilSent()
    call.unlink()
    return call
  }

  sendCancel({ id }: PendingCall, { by, why }: Cancelled): void {
    this.#frames?.sendControl([CANCEL, id, by.slice(0, MAX_WORDS), why.slice(0, MAX_WORDS)])
  }

  withdraw(call: PendingCall): void {
    this.#line.leave(call)
  }

  /** Those that have no outcome, sent or not. */
  *underWay(): Generator<CallMade> {
    for (const calls of [this.#inFlight.all(), this.#line.members()])
      for (const { functionId, began } of calls)
        if (began !== undefined) yield { functionId, actor: this.peer, since: began.at }
  }

  /** Asks something of the actor itself, which waits for no place. @throws ActorDied when the lane is not open */
  ask(what: string, frame: (id: number) => unknown[]): PendingCall {
    if (this.#closed || this.#frames === undefined) throw this.#gone(undefined, false)
    const call = new PendingCall(what, [])
    call.outcome.catch(() => {})
    const id = this.#nextId()
    this.#frames.send(frame(id))
    call.sent(this, id, this.#frames.batch)
    this.#inFlight.add(call)
    return call
  }

  #ready(): boolean {
    return this.#frames !== undefined && !this.#inFlight.full && !this.#frames.full
  }

  #transmit(call: PendingCall): void {
    const frames = this.#frames!
    const id = this.#nextId()
    let large: Uint8Array | undefined
    try {
      large = sendRequest(frames, id, call)
    } catch (error) {
      call.reject(error)
      return
    }
    call.sent(this, id, frames.batch)
    this.#inFlight.add(call)
    if (this.#traffic !== undefined) this.#traffic.calls += 1
    if (large === undefined) return
    sendLargeArguments(call, large, this.#openPart, (error) => {
      this.sendCancel(call, new Cancelled('the caller', 'its arguments could not be sent'))
      call.reject(error)
    })
  }

  #pump(): void {
    while (this.#line.size > 0 && !this.#closed && this.#ready()) this.#transmit(this.#line.shift()!)
    this.#awaitRoom()
  }

  #awaitRoom(): void {
    if (this.#draining || this.#line.size === 0) return
    const room = this.#frames?.drained()
    if (room === undefined) return
    this.#draining = true
    void room.then(() => {
      this.#draining = false
      this.#pump()
    })
  }

  #onBytes(bytes: Uint8Array, start: number, end: number): boolean {
    const reader = this.#reader
    if (!reader.readResult(bytes, start, end)) return false
    this.#take(reader.id)?.resolve(reader.value)
    return true
  }

  #onReply(reply: LaneReply): void {
    switch (reply.type) {
      case RESULT:
        this.#take(reply.id)?.resolve(reply.value)
        return
      case FAILURE:
        this.#onFailure(reply)
        return
      case LARGE_OUTCOME: {
        const call = this.#inFlight.get(reply.id)
        if (call !== undefined) this.#fetch(call)
        return
      }
      case KINSHIP_BACK:
        this.#acquaintance.hear(reply.proof)
        return
      case REFUSAL:
        this.#refusal = new ProtocolError(
          `${this.peer.name} broke off, a call in flight may have run: it got what the protocol does not allow: ${reply.why}`,
        )
        this.#frames?.abort(this.#refusal)
    }
  }

  #onFailure({ id, failure, source }: LaneReply & { readonly type: typeof FAILURE }): void {
    if (this.#inFlight.get(id) === undefined) return
    // Decoded while the call is still pending: a malformed failure closes the lane, which then rejects this call as well.
    const error = decodeFailure(failure)
    if (source !== undefined) noteSource(error, source)
    this.#take(id)?.reject(error)
  }

  #fetch(call: PendingCall): void {
    fetchLargeOutcome(
      call,
      this.peer,
      this.#openPart,
      (reply) => this.#onReply(reply),
      (error) => {
        this.sendCancel(call, new Cancelled('the caller', 'its outcome could not be fetched'))
        this.#take(call.id)?.reject(error)
      },
    )
  }

  /** The call that a reply is for, whose place goes to one that waits. */
  #take(id: number): PendingCall | undefined {
    const call = this.#inFlight.take(id)
    if (this.#line.size > 0) this.#pump()
    if (this.#retired) this.#endIfDone()
    return call
  }

  /** Whoever is called takes the end of a lane for that of its caller, and cancels what still runs. */
  #endIfDone(): void {
    if (this.#line.size === 0 && this.#inFlight.size === 0) this.close()
  }

  #onFramesClose(frames: FrameStream, error: Error | undefined): void {
    this.#closed = true
    for (const call of this.#inFlight.all()) call.lost()
    void this.#onClose().then((death) => this.#rejectAll(death, frames.batch, error))
  }

  #rejectAll(death: ActorDied | undefined, unsent: number, cause: Error | undefined): void {
    for (const call of this.#inFlight.clear())
      call.reject(death ?? this.#refusal ?? this.#gone(cause, call.batch < unsent))
    for (const call of this.#line.clear()) call.reject(this.#gone(death ?? cause, false))
    if (!this.#replaced) this.openings.admitAll()
  }

  #full(): LimitExceeded {
    return new LimitExceeded(
      'MAX_CALLS_WAITING',
      `the queue of calls to ${this.peer.name} is full: await some calls before you make more`,
    )
  }

  #gone(cause: Error | undefined, mayHaveRun: boolean): ActorDied {
    const how = mayHaveRun ? 'the call may have run' : 'the call was not sent'
    return new ActorDied(this.peer, `its connection is gone; ${how}${this.#explainLoss()}`, {
      cause,
      mayHaveRun,
      lost: true,
    })
  }
}
