import type {
  Connection,
  ConnectionEncrypter,
  Libp2p,
  Libp2pEvents,
  Startable,
  Stream,
  TypedEventTarget,
} from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { areaLog } from '../../actor/log.ts'
import { describeError } from '../../errors/errors.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { MAX_HANDSHAKE_MS } from '../connections/inbound-handshakes.ts'
import { ciphersOf, NoiseSession } from '../libp2p-internals/noise-session.ts'
import { NOISE_PROTOCOL } from './secret-noise.ts'

/** A new Noise handshake inside an open connection. It replaces the key that its initiator sends with. */
export const RENEW_PROTOCOL = '/greenroom/renew/1'
/** Frames in one direction after which its key is renewed. Noise refuses to go on after twice as many. */
export const RENEW_AFTER_FRAMES = 2 ** 31
/** Attempts, spread evenly over the remaining frames. */
const ATTEMPTS = 64
const READY = Uint8Array.of(1)

export interface KeyRenewalComponents {
  readonly events: TypedEventTarget<Libp2pEvents>
  readonly registrar: Pick<Libp2p, 'handle'>
}

/**
 * Renews the keys of a connection before Noise's frame counter runs out, which takes six days at full rate.
 *
 * The connection itself stays, because an open stream cannot move to another one.
 */
export class KeyRenewal implements Startable {
  /** Called when a peer does not know the protocol. */
  onUnsupported: ((connection: Connection) => Promise<void>) | undefined
  readonly #registrar: KeyRenewalComponents['registrar']
  readonly #makeNoise: () => ConnectionEncrypter
  readonly #frames: number
  readonly #sessions = new WeakMap<Connection, NoiseSession>()
  readonly #renewing = new WeakSet<Connection>()

  /** @param makeNoise creates Noise like that of the connections, with the given prologue */
  constructor(
    { events, registrar }: KeyRenewalComponents,
    makeNoise: (prologue: Uint8Array) => ConnectionEncrypter,
    frames = RENEW_AFTER_FRAMES,
  ) {
    this.#registrar = registrar
    // The connection around the handshake has proved the mesh secret.
    this.#makeNoise = () => makeNoise(Buffer.from(RENEW_PROTOCOL))
    this.#frames = frames
    events.addEventListener('connection:open', ({ detail }) => this.#watch(detail))
  }

  async start(): Promise<void> {
    const respond = async (stream: Stream, connection: Connection): Promise<void> =>
      await this.#respond(stream, connection).catch((error: Error) => stream.abort(error))
    await this.#registrar.handle(RENEW_PROTOCOL, respond, { maxInboundStreams: 1, runOnLimitedConnection: true })
  }

  stop(): void {}

  #watch(connection: Connection): void {
    if (connection.encryption !== NOISE_PROTOCOL) return
    const step = Math.ceil(this.#frames / ATTEMPTS)
    // Received frames count too, because an attempt shows whether the peer can renew its own key.
    const session = NoiseSession.of(connection, this.#frames, (count) => {
      if (count % step !== 0 || this.#renewing.has(connection)) return
      this.#renewing.add(connection)
      outsideScopes(() => queueMicrotask(() => void this.#renew(connection, session!)))
    })
    if (session !== undefined) this.#sessions.set(connection, session)
  }

  async #renew(connection: Connection, session: NoiseSession): Promise<void> {
    try {
      await withLoopTimeout(MAX_HANDSHAKE_MS, async (signal) => await this.#initiate(connection, session, signal))
    } catch (error) {
      areaLog('node').debug(`the key for ${connection.remoteAddr.toString()} was not renewed: ${describeError(error)}`)
      if ((error as Error).name === 'UnsupportedProtocolError') await this.onUnsupported?.(connection).catch(() => {})
    } finally {
      this.#renewing.delete(connection)
    }
  }

  async #initiate(connection: Connection, session: NoiseSession, signal: AbortSignal): Promise<void> {
    const stream = await connection.newStream(RENEW_PROTOCOL, { signal, runOnLimitedConnection: true })
    try {
      const options = { remotePeer: connection.remotePeer, skipStreamMuxerNegotiation: true, signal }
      const { connection: secured } = await this.#makeNoise().secureOutbound(stream, options)
      await byteStream(secured).read({ bytes: READY.byteLength, signal })
      session.sendWith(ciphersOf(secured))
    } finally {
      stream.abort(new Error('the renewal is over'))
    }
  }

  async #respond(stream: Stream, connection: Connection): Promise<void> {
    const session = this.#sessions.get(connection)
    if (session === undefined) throw new Error('this connection has no keys to renew')
    const options = { remotePeer: connection.remotePeer, skipStreamMuxerNegotiation: true }
    const { connection: secured } = await this.#makeNoise().secureInbound(stream, options)
    // This throws if the initiator has given up, so a stale handshake cannot displace a later one.
    secured.send(READY)
    session.receiveNextWith(ciphersOf(secured))
    secured.addEventListener('message', () => stream.abort(new Error('data follows the handshake')))
  }
}
