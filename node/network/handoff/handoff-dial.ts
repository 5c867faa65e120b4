import type { CircuitRelayTransportComponents } from '@libp2p/circuit-relay-v2'
import type { Connection, DialTransportOptions, MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { LoopTimer } from '../../scopes/loop-timer.ts'
import { ATTEMPT_DELAY_MS } from '../connections/dial-race.ts'
import type { TransportDialOptions } from '../connections/dialling.ts'
import type { MeshSecrets } from '../security/mesh-secrets.ts'
import { encodeHandoffRequest, HANDOFF_ACCEPTED } from './handoff-request.ts'

type Dial = Transport['dial']
type Transports = Pick<CircuitRelayTransportComponents['transportManager'], 'dialTransportForMultiaddr'>
type Handoff = (signal: AbortSignal, onAccepted: () => void) => Promise<Connection>

const RELAYED_TCP = /^(.+\/tcp\/\d+)\/p2p\/[^/]+\/p2p-circuit\/p2p\/([^/]+)$/

/** Makes dials of relayed addresses first ask the relay to pass the socket to the peer, for a direct connection. */
export function withHandoff(dialRelay: Dial, transports: Transports, secrets: MeshSecrets): Dial {
  return async (address, options) => {
    const [, port, peer] = RELAYED_TCP.exec(address.toString()) ?? []
    const { directOnly = false } = options as Pick<TransportDialOptions, 'directOnly'>
    if (port === undefined || peer === undefined) {
      if (directOnly) throw new Error('only a relay on a plain TCP port passes sockets on')
      return await dialRelay(address, options)
    }
    const direct = multiaddr(`${port}/p2p/${peer}`)
    const request = encodeHandoffRequest(peer, secrets)
    if (directOnly) return await dialHandoff(transports, direct, request, options, ignore)
    return await preferHandoff(
      async (signal, onAccepted) => await dialHandoff(transports, direct, request, { ...options, signal }, onAccepted),
      async (signal) => await dialRelay(address, { ...options, signal }),
      options.signal,
    )
  }
}

/**
 * Dials the relay only if the handoff is refused or slow. If the relay wins, the request stays open as long as the
 * relayed connection: an ancestor of the peer may be busy, and calls move over once it has passed the socket on.
 */
async function preferHandoff(
  handoff: Handoff,
  relay: (signal: AbortSignal) => Promise<Connection>,
  signal: AbortSignal,
): Promise<Connection> {
  signal.throwIfAborted()
  const directDial = new AbortController()
  const relayDial = new AbortController()
  const headStart = Promise.withResolvers<void>()
  const timer = new LoopTimer(ATTEMPT_DELAY_MS, headStart.resolve)
  let isAccepted = false
  let isDirect = false
  const direct = handoff(directDial.signal, () => {
    isAccepted = true
    relayDial.abort(new Error('the peer has accepted a direct connection'))
  })
  const onDirect = (): void => {
    isDirect = true
  }
  void direct.then(onDirect, ignore).then(() => headStart.resolve())
  const giveUp = (): void => {
    relayDial.abort(signal.reason)
    // Aborting this signal would close the connected socket.
    if (!isDirect) directDial.abort(signal.reason)
  }
  signal.addEventListener('abort', giveUp)
  try {
    await headStart.promise
    relayDial.signal.throwIfAborted()
    const relayed = await relay(relayDial.signal)
    relayed.addEventListener('close', giveUp, { once: true })
    return relayed
  } catch (error) {
    if (isAccepted) return await direct
    giveUp()
    throw error
  } finally {
    timer.stop()
    signal.removeEventListener('abort', giveUp)
  }
}

/** Connects to the relay's port and sends the request. The usual handshake follows once the peer has answered. */
async function dialHandoff(
  transports: Transports,
  address: Multiaddr,
  request: Uint8Array,
  options: DialTransportOptions,
  onAccepted: () => void,
): Promise<Connection> {
  const upgradeOutbound = async (connection: MultiaddrConnection): Promise<Connection> => {
    const { signal } = options
    const bytes = byteStream(connection)
    await bytes.write(request, { signal })
    // Nothing more is sent until the answer, because a process on the way would read it.
    const answer = await bytes.read({ bytes: 1, signal })
    if (answer.get(0) !== HANDOFF_ACCEPTED) throw new Error('the relay does not pass sockets to this peer')
    bytes.unwrap()
    onAccepted()
    return await options.upgrader.upgradeOutbound(connection, options)
  }
  const tcp = transports.dialTransportForMultiaddr(address)
  if (tcp === undefined) throw new Error(`no transport can dial ${address.toString()}`)
  const upgrader = Object.create(options.upgrader, { upgradeOutbound: { value: upgradeOutbound } }) as Upgrader
  return await tcp.dial(address, { ...options, upgrader })
}

function ignore(): void {}
