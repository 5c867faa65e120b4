import { ActorDied, type ActorRef } from '../node/errors/errors.ts'
import { silentLogger } from '../node/network/libp2p-logger.ts'
import { CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { Lane } from '../rpc/caller/lane.ts'
import type { CallOpener } from '../rpc/caller/open-call.ts'
import { awaitOutcome } from '../rpc/caller/pending-call.ts'
import type { Target } from '../rpc/caller/target.ts'
import { FlowLink } from '../rpc/flow/link.ts'
import { WindowBudget } from '../rpc/flow/window-budget.ts'
import { unwrapFailuresOf, WATCHES_PROTOCOL } from '../rpc/guest/guest-protocol.ts'
import { Stats } from '../rpc/stats/stats.ts'
import { type PartWire, startCall } from '../rpc/streams/argument-pumps.ts'
import { LANE_PROTOCOL, STREAM_PROTOCOL } from '../rpc/wire/protocol.ts'
import { libp2pWire, type Wire, type WireOwner } from '../rpc/wire/wire.ts'
import { type Admitted, type Handshake, type Muxer, newStream, type PageWelcome } from './handshake.ts'
import { Pulse } from './pulse.ts'
import { Socket } from './socket.ts'
import { Watches } from './watches.ts'

let connections = 0

/** A page's connection to its gateway, with the one lane that carries all calls. */
export class Connection implements CallOpener {
  /** Higher for each later connection. */
  readonly number = ++connections
  readonly pulse: Pulse
  readonly self: ActorRef
  readonly gateway: Target
  readonly welcome: PageWelcome
  /** Called once, before the calls in flight are rejected. */
  onClose: ((error: Error) => void) | undefined
  readonly #socket: Socket
  readonly #muxer: Muxer
  readonly #lane: Lane
  readonly #life = new CancelScope()
  readonly #link = new FlowLink(new WindowBudget())
  // The pings detect a dead gateway, so streams need no timeouts of their own.
  readonly #owner: WireOwner = { traffic: { calls: 0, bytesSent: 0, bytesReceived: 0 }, isPeerAlive: () => this.isOpen }
  #isLaneUsed = false
  #watches: Promise<Watches> | undefined

  /** A cancel of `scope` ends the attempt, but not a finished connection. */
  static async open(url: string, handshake: Handshake, scope: CancelScope): Promise<Connection> {
    const { signal } = scope
    const socket = new Socket(url, silentLogger)
    const unlink = scope.onCancel((reason) => socket.abort(reason))
    try {
      const admitted = await handshake(socket, signal)
      if (socket.status !== 'open') throw new Error('the connection was lost')
      const connection = new Connection(socket, admitted)
      socket.addEventListener('close', () => connection.close('the connection was lost'))
      return connection
    } catch (error) {
      socket.abort(error as Error)
      throw error
    } finally {
      unlink()
    }
  }

  private constructor(socket: Socket, { muxer, self, gateway: peer, welcome }: Admitted) {
    const gateway = { ...peer, addresses: [] }
    this.self = self
    this.welcome = welcome
    this.gateway = gateway
    this.#socket = socket
    this.#muxer = muxer
    this.pulse = new Pulse(socket, muxer, () => this.close('it does not answer'))
    let lastId = 0
    this.#lane = new Lane({
      peer: gateway,
      nextId: () => ++lastId,
      // A page belongs to no tree, so it has nothing to prove.
      peerAuth: { proof: new Uint8Array(), seesStacks: false, verify: () => {} },
      stats: new Stats(),
      onClose: async (): Promise<undefined> => {
        this.close('the connection was lost')
      },
      openPart: async (scope) => await this.openPart(gateway, scope),
    })
    this.#lane.mapFailure = unwrapFailuresOf(gateway.id)
  }

  get isOpen(): boolean {
    return !this.#life.cancelled
  }

  /** The gateway then cancels this connection's calls. */
  close(why: string): void {
    if (!this.isOpen) return
    const error = new ActorDied(this.gateway, why, { lost: true })
    this.#life.cancel(why)
    this.pulse.stop()
    this.#socket.abort(error)
    this.onClose?.(error)
  }

  async call(functionId: string, args: readonly unknown[], scope: CancelScope): Promise<unknown> {
    const call = await startCall(args, {
      self: this.self,
      scope,
      start: async (values, streams) => await this.#useLane().start(functionId, values, 'value', scope, streams),
      openPart: async () => await this.openPart(this.gateway, scope),
    })
    return await awaitOutcome(call, scope)
  }

  /** Opens the stream of watches at its first use. A connection has only one, and so ends with it. */
  async watches(): Promise<Watches> {
    const close = (): void => this.close('the connection was lost')
    this.pulse.noteRequest()
    this.#watches ??= newStream(this.#muxer, WATCHES_PROTOCOL, this.#life.signal).then(
      (stream) => new Watches(libp2pWire(stream, this.#owner), this.gateway, close),
    )
    try {
      return await this.#watches
    } catch (cause) {
      close()
      throw new ActorDied(this.gateway, 'the connection was lost', { cause, mayHaveRun: false, lost: true })
    }
  }

  async whenUp<T>(target: Target, _scope: CancelScope, work: (target: Target) => Promise<T>): Promise<T> {
    return await work(target)
  }

  laneNow(): Lane {
    return this.#useLane()
  }

  async laneTo(_target: Target, scope: CancelScope): Promise<Lane> {
    await untilCancelled(scope, this.#useLane().opened)
    return this.#lane
  }

  /** Opens the lane's stream at the first call, so a page that only watches costs its gateway less memory. */
  #useLane(): Lane {
    if (!this.#isLaneUsed) void this.#openLane()
    this.#isLaneUsed = true
    this.pulse.noteRequest()
    return this.#lane
  }

  async #openLane(): Promise<void> {
    try {
      const stream = await newStream(this.#muxer, LANE_PROTOCOL, this.#life.signal)
      this.#lane.open(libp2pWire(stream, { ...this.#owner, link: this.#link }))
    } catch (cause) {
      this.close('the connection was lost')
      this.#lane.fail(new ActorDied(this.gateway, 'the connection was lost', { cause, mayHaveRun: false, lost: true }))
    }
  }

  /** Opens the data stream of a stream or context call, which cannot start without it. */
  async openWire(target: Target, protocol: string, scope: CancelScope = this.#life): Promise<Wire> {
    return await this.#openWire(target, protocol, scope, false)
  }

  async #openWire(target: Target, protocol: string, scope: CancelScope, mayHaveRun: boolean): Promise<Wire> {
    scope.throwIfCancelled()
    const opening = newStream(this.#muxer, protocol, this.#life.signal)
    try {
      return libp2pWire(await untilCancelled(scope, opening), { ...this.#owner, link: this.#link })
    } catch (cause) {
      opening.then(async (unused) => await unused.close()).catch(() => {})
      scope.throwIfCancelled()
      throw new ActorDied(target, 'a stream of the call could not be opened', { cause, mayHaveRun, lost: true })
    }
  }

  async openPart(target: Target, scope: CancelScope): Promise<PartWire> {
    await this.#lane.openings.acquire(scope)
    try {
      return { wire: await this.#openWire(target, STREAM_PROTOCOL, scope, true), peer: this.#lane }
    } finally {
      this.#lane.openings.release()
    }
  }
}
