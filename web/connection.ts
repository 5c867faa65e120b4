import { generateKeyPair } from '@libp2p/crypto/keys'
import type { Stream, StreamMuxer, Upgrader } from '@libp2p/interface'
import { select } from '@libp2p/multistream-select'
import { noise } from '@libp2p/noise'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { yamux } from '@libp2p/yamux'
import { ActorDied, type ActorRef } from '../node/errors/errors.ts'
import { dropLateFrames } from '../node/network/libp2p-internals/late-frames.ts'
import { silentLogger } from '../node/network/libp2p-logger.ts'
import { MeshSecrets } from '../node/network/security/mesh-secrets.ts'
import { secretNoise } from '../node/network/security/secret-noise.ts'
import { CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { Lane } from '../rpc/caller/lane.ts'
import type { CallOpener } from '../rpc/caller/open-call.ts'
import { awaitOutcome } from '../rpc/caller/pending-call.ts'
import type { Target } from '../rpc/caller/target.ts'
import { FlowLink } from '../rpc/flow/link.ts'
import { WindowBudget } from '../rpc/flow/window-budget.ts'
import { gatewayIdOf, type GuestInvitation } from '../rpc/guest/guest-invitation.ts'
import { greet, GUEST_PROTOCOL, unwrapFailuresOf, type Welcome } from '../rpc/guest/guest-protocol.ts'
import { Stats } from '../rpc/stats/stats.ts'
import { type PartWire, startCall } from '../rpc/streams/argument-pumps.ts'
import { LANE_PROTOCOL, STREAM_PROTOCOL } from '../rpc/wire/protocol.ts'
import { TREE_KEY_BYTES, TreeAuth } from '../rpc/wire/tree-auth.ts'
import { libp2pWire, type Wire, type WireOwner } from '../rpc/wire/wire.ts'
import { Socket } from './socket.ts'

/** Between pings. @limit Pages */
// They also keep proxies from closing an idle connection.
export const PAGE_PING_MS = 5_000
/** Ping intervals without input before a reconnect. @limit Pages */
// Time is no measure, because hidden tabs delay timers.
export const PAGE_SILENT_PINGS = 4

export function gatewayOf(invitation: GuestInvitation): Target {
  return { name: 'gateway', id: gatewayIdOf(invitation), addresses: [] }
}

/** A page's connection to its gateway, with the one lane that carries all calls. */
export class Connection implements CallOpener {
  readonly self: ActorRef
  readonly welcome: Welcome
  /** Called once, before the calls in flight are rejected. */
  onClose: ((error: Error) => void) | undefined
  readonly #gateway: Target
  readonly #socket: Socket
  readonly #muxer: Muxer
  readonly #lane: Lane
  readonly #life = new CancelScope()
  readonly #link = new FlowLink(new WindowBudget())
  // The pings detect a dead gateway, so streams need no timeouts of their own.
  readonly #owner: WireOwner = { traffic: { calls: 0, bytesSent: 0, bytesReceived: 0 }, isPeerAlive: () => this.isOpen }
  #pingTimer: ReturnType<typeof setTimeout> | undefined

  /** Connects and presents the invitation. A cancel of `scope` ends the attempt, but not a finished connection. */
  static async open(url: string, invitation: GuestInvitation, name: string, scope: CancelScope): Promise<Connection> {
    const { signal } = scope
    const socket = new Socket(url, silentLogger)
    const unlink = scope.onCancel((reason) => socket.abort(reason))
    try {
      const { muxer, peerId } = await handshake(socket, invitation, signal)
      const welcome = await greet(libp2pWire(await newStream(muxer, GUEST_PROTOCOL, signal)), invitation, name)
      const stream = await newStream(muxer, LANE_PROTOCOL, signal)
      const connection = new Connection(socket, muxer, { name, id: peerId }, gatewayOf(invitation), welcome)
      connection.#lane.open(libp2pWire(stream, connection.#owner))
      connection.#ping(0)
      return connection
    } catch (error) {
      socket.abort(error as Error)
      throw error
    } finally {
      unlink()
    }
  }

  private constructor(socket: Socket, muxer: Muxer, self: ActorRef, gateway: Target, welcome: Welcome) {
    this.self = self
    this.welcome = welcome
    this.#gateway = gateway
    this.#socket = socket
    this.#muxer = muxer
    let lastId = 0
    // A page is a tree of its own.
    const treeKey = crypto.getRandomValues(new Uint8Array(TREE_KEY_BYTES))
    this.#lane = new Lane({
      peer: gateway,
      nextId: () => ++lastId,
      peerAuth: new TreeAuth(self.id, treeKey, 'none').forPeer(gateway.id),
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
    const error = new ActorDied(this.#gateway, why, { lost: true })
    this.#life.cancel(why)
    clearTimeout(this.#pingTimer)
    this.#socket.abort(error)
    this.onClose?.(error)
  }

  async call(functionId: string, args: readonly unknown[], scope: CancelScope): Promise<unknown> {
    const call = await startCall(args, {
      self: this.self,
      scope,
      start: async (values, streams) => await this.#lane.start(functionId, values, 'value', scope, streams),
      openPart: async () => await this.openPart(this.#gateway, scope),
    })
    return await awaitOutcome(call, scope)
  }

  async whenUp<T>(target: Target, _scope: CancelScope, work: (target: Target) => Promise<T>): Promise<T> {
    return await work(target)
  }

  async laneTo(): Promise<Lane> {
    return this.#lane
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

  #ping(silent: number): void {
    if (silent === PAGE_SILENT_PINGS) return this.close('it does not answer')
    const { received } = this.#socket
    this.#muxer.ping().catch(() => {})
    this.#pingTimer = setTimeout(() => this.#ping(this.#socket.received === received ? silent + 1 : 0), PAGE_PING_MS)
  }
}

// libp2p's own handshake and multiplexer, without its node: the peer store and dial queue would not fit a page's size.

interface Muxer extends StreamMuxer {
  ping(): Promise<number>
}

/** Authenticates the gateway and encrypts the socket. The page has a new peer id on each connection. */
async function handshake(
  socket: Socket,
  invitation: GuestInvitation,
  signal: AbortSignal,
): Promise<{ readonly muxer: Muxer; readonly peerId: string }> {
  await socket.opened
  const privateKey = await generateKeyPair('Ed25519')
  const peerId = peerIdFromPrivateKey(privateKey)
  const factory = dropLateFrames(yamux({ enableKeepAlive: false, maxInboundStreams: 0 }))()
  // Noise agrees on the multiplexer, and needs nothing else from an upgrader.
  const upgrader = { getStreamMuxers: () => new Map([[factory.protocol, factory]]) } as Upgrader
  const makeEncrypter = secretNoise(new MeshSecrets(invitation.key), (prologueBytes) => noise({ prologueBytes }))
  const encrypter = makeEncrypter({ peerId, privateKey, upgrader, logger: { forComponent: () => socket.log } })
  await select(socket, encrypter.protocol, { signal })
  const { connection, remotePeer } = await encrypter.secureOutbound(socket, { signal })
  // Every guest knows the key, so only the peer id proves that this is the gateway.
  if (remotePeer.toString() !== gatewayIdOf(invitation))
    throw new Error('the peer at this address is not the gateway that the invitation names')
  return { muxer: factory.createStreamMuxer(connection) as Muxer, peerId: peerId.toString() }
}

/** Opens a stream and agrees on its protocol. */
async function newStream(muxer: Muxer, protocol: string, signal: AbortSignal): Promise<Stream> {
  const stream = await muxer.createStream()
  try {
    await select(stream, protocol, { signal })
    return stream
  } catch (error) {
    stream.abort(error as Error)
    throw error
  }
}
