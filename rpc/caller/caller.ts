import type { Connection } from '@libp2p/interface'
import type { ActorStats } from '../../node/actor/actor-stats.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { CancelScope, currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { ActorDied, type ActorRef, ActorTooSlow, Cancelled, LimitExceeded } from '../../node/errors/errors.ts'
import { relayPeerOf } from '../../node/network/connections/multiaddrs.ts'
import type { CallingNetwork } from '../../node/network/network.ts'
import { MAX_STREAMS_PER_PEER } from '../../node/network/libp2p-node.ts'
import { NoRoute } from '../../node/network/connections/dial-refusal.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { beginWait, endWait } from '../../node/scopes/waits.ts'
import { type PartWire, startCall } from '../streams/argument-pumps.ts'
import {
  failAfterUnlessZero,
  MAX_CONNECTING,
  type Outcome,
  readOutcomes,
  relayArguments,
  type RelayedCall,
} from '../callee/broadcast-relay.ts'
import { PING } from '../builtins.ts'
import { MAX_CALLS_WAITING } from './call-queue.ts'
import type { Callee } from '../callee/callee.ts'
import type { TreeAuth } from '../wire/tree-auth.ts'
import { type Lane, OPEN_CALL_MS } from './lane.ts'
import { Lanes, PreopenedWires } from './lanes.ts'
import { actorEndedError, ExitReports } from './exit-reports.ts'
import { openStream } from './open-stream.ts'
import { awaitOutcome } from './pending-call.ts'
import { Semaphore } from '../../node/async/semaphore.ts'
import { type FunctionDescription, LANE_PROTOCOL, STREAM_PROTOCOL } from '../wire/protocol.ts'
import type { Stats } from '../stats/stats.ts'
import type { Target } from './target.ts'
import { libp2pWire, memoryWires, type Wire, type WireOwners } from '../wire/wire.ts'
import { debugHooks } from '../debug-hooks.ts'
import type { Builtins } from '../functions/builtins.ts'
import { forwardedTasks, type Interceptor, interceptorsFor } from '../functions/intercept.ts'
import { CallScope } from './call-scope.ts'
import { interceptSent } from './intercept-sent.ts'

/** Attempts to open a stream when connections close during negotiation. */
const MAX_OPENING_ATTEMPTS = 3
/** How long the calls of a lost relayed connection wait to learn whether its relay still answers. @limit Internal */
const RELAY_ANSWER_MS = 1_000
/** Milliseconds in which an actor that is asked to end has to accept the lane for that request. */
const CANCEL_OPENING_MS = 3_000
/** Peers pinged for vitals. @limit Option */
const MAX_PINGED = 64

/** The calling side of this process: one lane to each actor that it calls, dialled at the first call. */
export class Caller {
  readonly #network: CallingNetwork
  readonly self: ActorRef
  readonly #callee: Callee
  readonly #owners: WireOwners
  readonly #stats: Stats
  readonly lanes: Lanes
  readonly #cancelledHere = new Set<string>()
  readonly #exitReports = new ExitReports()
  readonly #preopened: PreopenedWires
  /** Called when an actor does not acknowledge its cancel. Resolves once the shutdown has been handed over. */
  onUnacknowledgedCancel: ((actor: ActorRef, why: string) => Promise<void>) | undefined
  /** False for an observer or a guest, which a borrower could not call back. */
  canLend = true
  readonly #connecting = new Semaphore(
    MAX_CONNECTING,
    MAX_CALLS_WAITING,
    () => new LimitExceeded('MAX_CALLS_WAITING', `${MAX_CALLS_WAITING} calls of broadcasts wait to be connected`),
  )

  /** @param callee serves this actor's calls to itself */
  constructor(
    network: CallingNetwork,
    self: ActorRef,
    callee: Callee,
    treeAuth: TreeAuth,
    owners: WireOwners,
    stats: Stats,
  ) {
    this.#network = network
    this.#preopened = new PreopenedWires(network, owners)
    this.self = self
    this.#callee = callee
    this.#owners = owners
    this.#stats = stats
    this.lanes = new Lanes({
      treeAuth,
      stats,
      builtins: callee.builtins,
      exitReports: this.#exitReports,
      openWire: async (target, protocol) => await this.openWire(target, protocol),
      openPart: async (target, scope) => await this.openPart(target, scope),
      explainLoss: (id) => network.liveness.explainLoss(id),
    })
    const move = (peer: string): void =>
      void outsideScopes(async () => await Promise.all([this.#preopened.move(peer), this.lanes.move(peer)]))
    network.ends.onDirect(move)
    network.duplicates.moveBy([LANE_PROTOCOL], ({ remotePeer }) => move(remotePeer.toString()))
    network.idle.followLanes({
      protocol: LANE_PROTOCOL,
      bytesWith: (peer) => {
        const { bytesSent = 0, bytesReceived = 0 } = owners.traffic.get(peer) ?? {}
        return bytesSent + bytesReceived
      },
      isCalling: (peer) => this.lanes.isInUse(peer),
      close: (peer) => this.lanes.closeIdle(peer),
    })
  }

  get builtins(): Builtins {
    return this.#callee.builtins
  }

  /** The `send` interceptors for a call that is made in a scope. Undefined if there are none. */
  interceptorsFor(functionId: string, scope: CancelScope): Interceptor[] | undefined {
    // A guest's link to its gateway serves nothing, and its scope belongs to no actor.
    const interceptors = interceptorsFor('send', functionId, this.canLend ? this.#callee.scope : scope)
    if (interceptors === undefined || scope.lineage().some((one) => forwardedTasks.has(one))) return undefined
    // A gateway calls entities without having their code, so only the scope identifies those requests.
    const isForEntity = scope instanceof CallScope && (scope.key !== undefined || !scope.isUsers)
    return isForEntity ? undefined : interceptors
  }

  /** The function id to send. A guest adds the actor to it, because its one lane leads to a gateway. */
  wireId(_target: Target, functionId: string): string {
    return functionId
  }

  /** Calls a function that returns one value. Supports streaming arguments. */
  async call(target: Target, functionId: string, args: readonly unknown[], scope: CancelScope): Promise<unknown> {
    const call = await startCall(args, {
      self: this.self,
      scope,
      start: async (values, streams) => {
        const lane = await this.laneTo(target, scope)
        return await lane.start(this.wireId(target, functionId), values, 'value', scope, streams)
      },
      openPart: async () => await this.openPart(target, scope),
    })
    return await awaitOutcome(call, scope)
  }

  /**
   * Calls a function in several actors below a root, with one message to it.
   *
   * @returns the outcomes in the order of the ids, or undefined if open relays leave no room, so that nothing was sent
   */
  async relay(root: Target, ids: readonly string[], call: RelayedCall): Promise<Outcome[] | undefined> {
    const scope = currentScope()
    const lane = await this.#laneThrottled(root, scope)
    if (!(await acquireRelay(lane, scope))) return undefined
    try {
      // The lane may have been replaced during the wait.
      const request = await (
        await this.laneTo(root, scope)
      ).start(call.functionId, relayArguments(ids, call), 'relay', scope)
      return readOutcomes(await awaitOutcome(request, scope), ids.length)
    } finally {
      lane.relayEndedAt = performance.now()
      lane.relays.release()
    }
  }

  /** Calls one target of a broadcast, with a limit on concurrent dials. */
  async callThrottled(target: Target, { functionId, args, timeoutMs, interceptors }: RelayedCall): Promise<unknown> {
    const send = async (scope: CancelScope, values = args): Promise<unknown> => {
      await this.#laneThrottled(target, scope)
      return await this.call(target, functionId, values, scope)
    }
    return await failAfterUnlessZero(timeoutMs, async () => {
      if (interceptors === undefined) return await send(currentScope())
      return await interceptSent({ interceptors, functionId, kind: 'value', args, peer: target }, currentScope(), send)
    })
  }

  async #laneThrottled(target: Target, scope: CancelScope): Promise<Lane> {
    const lane = this.lanes.get(target.id)
    if (lane?.live === true) return lane
    const turn = this.#connecting.acquire(scope)
    if (turn !== undefined) await turn
    try {
      return await this.laneTo(target, scope)
    } finally {
      this.#connecting.release()
    }
  }

  /** Asks an actor to end. @throws ActorTooSlow when it does not acknowledge within `ackMs` */
  async cancelActor(target: Target, ackMs: number, reason?: string): Promise<void> {
    if (target.restartState?.giveUp() === true) return
    const scope = currentScope()
    const why = reason ?? `${this.self.name} cancelled ${target.name}`
    const late = Promise.withResolvers<never>()
    const giveUp = async ({ name, id }: ActorRef, ms: number): Promise<void> => {
      this.#noteCancel(id)
      await this.onUnacknowledgedCancel?.({ name, id }, why)
      target.restartState?.willEnd(id)
      late.reject(new ActorTooSlow({ name, id }, ms))
    }
    const isPaused = (): boolean => debugHooks?.isPaused(target.id) === true
    // An actor that spins never accepts the lane, and has to end all the same.
    const isAway = (): boolean =>
      isPaused() || target.restartState?.pending() !== undefined || !this.#network.hasRoute(target.id)
    const opening = new LoopTimer(CANCEL_OPENING_MS, () => void giveUp(target, CANCEL_OPENING_MS), isAway)
    const lane = await Promise.race([this.#openLaneTo(target, scope), late.promise]).finally(() => opening.stop())
    const { name, id } = target
    this.#noteCancel(id)
    const { outcome } = lane.cancelActor(new Cancelled(this.self.name, why))
    // The timer outlives a cancelled caller, because the actor must still be stopped.
    const timer = new LoopTimer(ackMs, () => void giveUp({ name, id }, ackMs), isPaused)
    const acknowledged = Promise.race([outcome, late.promise]).finally(() => timer.stop())
    await untilCancelled(scope, acknowledged)
    target.restartState?.willEnd(id)
  }

  /** A child is forgotten after its exit. The exit of any other actor is not seen here. */
  #noteCancel(id: string): void {
    this.#cancelledHere.add(id)
    this.#exitReports.unlessExpected(id, () => this.#cancelledHere.delete(id))
  }

  /** Whether a child of this process was asked to end through a portal of this process. */
  hasCancelled(id: string): boolean {
    return this.#cancelledHere.has(id)
  }

  async describe(target: Target): Promise<FunctionDescription[]> {
    const scope = currentScope()
    try {
      const lane = await this.#openLaneTo(target, scope)
      return await untilCancelled(scope, lane.describe())
    } catch (error) {
      noteInterrupted(error, `asking ${target.name} what it serves`)
      throw error
    }
  }

  async stats(target: Target): Promise<ActorStats> {
    const scope = currentScope()
    const lane = await this.#openLaneTo(target, scope)
    return await untilCancelled(scope, lane.readStats())
  }

  /** Pings connected actors. Returns the round-trip milliseconds of each one that replies in time. */
  async roundTrips(peers: readonly ActorRef[], withinMs: number): Promise<Map<string, number>> {
    const found = new Map<string, number>()
    const late = Promise.withResolvers<void>()
    const scope = currentScope()
    const pings = peers.slice(0, MAX_PINGED).map(async ({ name, id }) => {
      const lane = await this.laneTo({ name, id, addresses: [] }, scope)
      const sent = performance.now()
      const call = await lane.start(PING.id, [], 'value', scope)
      void late.promise.then(() => call.cancel(new Cancelled(this.self.name, 'the ping timed out')))
      await call.outcome
      found.set(id, performance.now() - sent)
    })
    await waitAtMost(withinMs, Promise.allSettled(pings))
    late.resolve()
    return new Map(found)
  }

  /** Connects if needed. @throws ActorDied if the actor is unreachable */
  async reach(target: Target): Promise<void> {
    await this.laneTo(target, currentScope())
  }

  /** Pre-opens a lane to a future actor, so that the first call skips protocol negotiation. */
  preopenLane(id: string): void {
    outsideScopes(() => this.#preopened.open(id))
  }

  /** Registers a child's exit report, so that failed calls can say how the child died. */
  explainDeath(id: string, death: Promise<ActorDied | undefined>): void {
    void death.then(this.#network.liveness.assumeAlive(id))
    this.#exitReports.expect(id, death, () => this.#cancelledHere.delete(id))
  }

  /**
   * Returns a lane that accepts calls now, even if it is still opening. Returns `undefined` if the actor may be
   * restarting.
   */
  laneNow(target: Target): Lane | undefined {
    const restart = target.restartState
    if (restart === undefined) return this.lanes.to(target)
    const lane = this.lanes.get(target.id)
    return lane?.live === true && restart.pending() === undefined ? lane : undefined
  }

  /** Returns an open lane. @throws ActorDied if the actor is unreachable */
  async laneTo(target: Target, scope: CancelScope): Promise<Lane> {
    return await this.whenUp(target, scope, async (incarnation) => await this.#laneTo(incarnation, scope))
  }

  /** Runs `work` once the actor is up. Retries on the next incarnation if this one ended before anything ran. */
  async whenUp<T>(target: Target, scope: CancelScope, work: (incarnation: Target) => Promise<T>): Promise<T> {
    const restart = target.restartState
    if (restart === undefined) return await work(target)
    for (;;) {
      const pending = restart.pending()
      if (pending !== undefined) await this.#untilUp(target, scope, pending)
      const { name, id, addresses } = target
      try {
        return await work({ name, id, addresses, isSupervised: true })
      } catch (error) {
        if (!(error instanceof ActorDied) || error.mayHaveRun) throw error
        if (!(await untilCancelled(scope, restart.hasEnded(id)))) throw error
      }
    }
  }

  /** Returns a lane for requests that need no ordering, and so need not wait for a lane migration. */
  async #openLaneTo(target: Target, scope: CancelScope): Promise<Lane> {
    const { name, id, addresses, restartState } = target
    if (restartState?.isDraining === true) return await this.#laneTo({ name, id, addresses }, scope)
    const isUp = restartState?.pending() === undefined
    return (isUp ? this.lanes.leaving(target.id) : undefined) ?? (await this.laneTo(target, scope))
  }

  async #untilUp({ name }: Target, scope: CancelScope, pending: Promise<void>): Promise<void> {
    const wait = beginWait(`waiting for ${name} to be up again`)
    try {
      await untilCancelled(scope, pending)
    } finally {
      endWait(wait)
    }
  }

  async #laneTo(target: Target, scope: CancelScope): Promise<Lane> {
    if (scope.cancelled) await scope.checkpoint()
    const lane = this.lanes.to(target)
    await untilCancelled(scope, lane.opened)
    return lane
  }

  /** Opens a stream. @throws ActorDied if the actor is unreachable */
  async openWire(target: Target, protocol: string, scope?: CancelScope): Promise<Wire> {
    if (target.id === this.self.id) return this.#loopback(protocol)
    const preopened = protocol === LANE_PROTOCOL ? await this.#preopened.take(target.id) : undefined
    if (preopened !== undefined) return preopened
    const mayGoAhead = protocol === STREAM_PROTOCOL && target.isSupervised !== true
    for (let attempt = 1; ; attempt++) {
      let connection: Connection | undefined
      try {
        connection = await this.#network.reach(target.id, target.addresses, scope?.signal)
        const isAlive = (): boolean => this.#network.liveness.isAlive(target.id)
        const isAhead = mayGoAhead && this.lanes.get(target.id)?.opensAheadOn === connection
        const stream = await openStream(connection, protocol, isAlive, scope, isAhead)
        return libp2pWire(stream, {
          ...this.#owners.of(target.id, connection),
          lostRelay: this.#relayCheck(connection),
        })
      } catch (cause) {
        scope?.throwIfCancelled()
        // The connection was closing. Another may be open, or can be dialled.
        if (attempt < MAX_OPENING_ATTEMPTS && connection !== undefined && connection.status !== 'open') continue
        throw await this.#openError(target, connection, cause)
      }
    }
  }

  /** Reads the relay's name now, because the registry forgets a root that has left. */
  #relayCheck({ remoteAddr }: Connection): Wire['lostRelay'] {
    const id = relayPeerOf(remoteAddr.toString())
    if (id === undefined) return undefined
    const relay = { name: this.#network.liveness.nameOf(id) ?? 'root', id }
    return async () => {
      if (!this.#network.isConnected(id)) return relay
      // A relay that stops ends its circuits before its connections.
      const answered = await outsideScopes(async () => await this.roundTrips([relay], RELAY_ANSWER_MS))
      return answered.has(id) ? undefined : relay
    }
  }

  async #openError(target: Target, connection: Connection | undefined, cause: unknown): Promise<Error> {
    if (cause instanceof Error && cause.name === 'TooManyOutboundProtocolStreamsError')
      return new LimitExceeded(
        'MAX_STREAMS_PER_PEER',
        `${MAX_STREAMS_PER_PEER} streaming calls to ${target.name} are open: end or leave some of them`,
      )
    // An actor stops listening before it exits, so wait briefly for its exit report.
    await this.#exitReports.of(target.id)
    const end = this.#exitReports.endOf(target.id)
    if (end !== undefined) return actorEndedError(target, end.death, end.death ?? cause)
    const how = connection?.status === 'open' ? 'it is connected, but refused the stream' : 'it cannot be reached'
    const hint = cause instanceof NoRoute ? ` (${cause.message})` : this.#network.liveness.explainLoss(target.id)
    return new ActorDied(target, `${how}; the call was not sent${hint}`, { cause, mayHaveRun: false, lost: true })
  }

  /** Opens a stream for part of a started call. @throws ActorDied, with `mayHaveRun`, if the actor is unreachable */
  async openPart(target: Target, scope: CancelScope): Promise<PartWire> {
    try {
      return await this.#openPart(target, scope)
    } catch (error) {
      if (!(error instanceof ActorDied) || error.mayHaveRun) throw error
      const how = 'a stream of the call could not be opened; the call may have run'
      throw new ActorDied(target, how, { cause: error, mayHaveRun: true, lost: error.lost })
    }
  }

  async #openPart(target: Target, scope: CancelScope): Promise<PartWire> {
    const lane = await this.#openLaneTo(target, scope)
    const turn = lane.openings.acquire(scope)
    if (turn !== undefined) await turn
    try {
      return { wire: await this.openWire(target, STREAM_PROTOCOL, scope), peer: lane }
    } finally {
      lane.openings.release()
    }
  }

  /** libp2p does not dial its own node: an actor that calls itself does so through memory. */
  #loopback(protocol: string): Wire {
    const [near, far] = memoryWires(this.#stats)
    if (protocol === LANE_PROTOCOL) this.#callee.acceptLane(far, this.self.id)
    else this.#callee.acceptStream(far, this.self.id)
    return near
  }
}

/** Waits for a turn to relay while other relays end. Returns false if they stay open, because they may wait for this one. */
async function acquireRelay(lane: Lane, scope: CancelScope): Promise<boolean> {
  const waiting = new CancelScope(scope)
  const isMoving = (): boolean => performance.now() - lane.relayEndedAt < OPEN_CALL_MS
  const timer = new LoopTimer(OPEN_CALL_MS, () => waiting.cancel('no relay has ended'), isMoving)
  try {
    await lane.relays.acquire(waiting)
    return true
  } catch (error) {
    if (scope.cancelled || error !== waiting.reason) throw error
    return false
  } finally {
    timer.stop()
    waiting.close()
  }
}
