// libp2p's own handshake and multiplexer, without its node: the peer store and dial queue would not fit a page's size.
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import type { Stream, StreamMuxer, Upgrader } from '@libp2p/interface'
import { select } from '@libp2p/multistream-select'
import { noise } from '@libp2p/noise'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { yamux } from '@libp2p/yamux'
import { type ActorRef, GreenroomError } from '../node/errors/errors.ts'
import { dropLateFrames } from '../node/network/libp2p-internals/late-frames.ts'
import { MeshSecrets } from '../node/network/security/mesh-secrets.ts'
import { secretNoise } from '../node/network/security/secret-noise.ts'
import { gatewayIdOf, type GuestInvitation } from '../rpc/guest/guest-invitation.ts'
import { greet, GUEST_PROTOCOL, type UserGreeting, USERS_GATEWAY, type Welcome } from '../rpc/guest/guest-protocol.ts'
import { libp2pWire } from '../rpc/wire/wire.ts'
import type { Socket } from './socket.ts'

export interface Muxer extends StreamMuxer {
  ping(): Promise<number>
}

export interface PageWelcome extends Welcome {
  readonly mesh: string
  /** Undefined for an invited page. */
  readonly user?: string
}

/** A socket that a gateway has admitted. */
export interface Admitted {
  readonly muxer: Muxer
  readonly self: ActorRef
  readonly gateway: ActorRef
  readonly welcome: PageWelcome
}

export type Handshake = (socket: Socket, signal: AbortSignal) => Promise<Admitted>

const makeMuxers = dropLateFrames(yamux({ enableKeepAlive: false, maxInboundStreams: 0 }))

/** Authenticates the gateway, encrypts the socket and presents an invitation. The page has a new peer id each time. */
export function asGuest(invitation: GuestInvitation, name: string): Handshake {
  return async (socket, signal) => {
    await socket.opened
    // `generateKeyPair` would bring the other types of keys into the bundle.
    const privateKey = await generateKeyPairFromSeed('Ed25519', crypto.getRandomValues(new Uint8Array(32)))
    const peerId = peerIdFromPrivateKey(privateKey)
    const factory = makeMuxers()
    // Noise agrees on the multiplexer, and needs nothing else from an upgrader.
    const upgrader = { getStreamMuxers: () => new Map([[factory.protocol, factory]]) } as Upgrader
    const makeEncrypter = secretNoise(new MeshSecrets(invitation.key), (prologueBytes) => noise({ prologueBytes }))
    const encrypter = makeEncrypter({ peerId, privateKey, upgrader, logger: { forComponent: () => socket.log } })
    await select(socket, encrypter.protocol, { signal })
    const { connection, remotePeer } = await encrypter.secureOutbound(socket, { signal })
    const gateway = { name: 'gateway', id: gatewayIdOf(invitation) }
    // Every guest knows the key, so only the peer id proves that this is the gateway.
    if (remotePeer.toString() !== gateway.id)
      throw new Error('the peer at this address is not the gateway that the invitation names')
    const muxer = factory.createStreamMuxer(connection) as Muxer
    const welcome = await greet(libp2pWire(await newStream(muxer, GUEST_PROTOCOL, signal)), invitation, name)
    return { muxer, self: { name, id: peerId.toString() }, gateway, welcome: { ...welcome, mesh: invitation.mesh } }
  }
}

/**
 * Reads the service's answer to the page's cookies. The site's TLS protects the socket, as it does those. Noise would
 * add nothing, because the page has no key by which to know the service.
 */
export function asUser(name: string): Handshake {
  let user: string | undefined
  return async (socket) => {
    const greeting = JSON.parse(await socket.firstText()) as UserGreeting
    if (greeting[0] === 'refused') throw new GreenroomError(greeting[1], greeting[2])
    if (greeting[0] !== 'welcome') throw new Error('another kind of WebSocket has answered')
    const welcome = { ...greeting[1], expires: greeting[1].expires ?? Infinity }
    user ??= welcome.user
    // The calls that wait must not be made in another's name.
    if (welcome.user !== user) throw new GreenroomError('LOGIN_REFUSED', 'another user has logged in: join again')
    const muxer = makeMuxers().createStreamMuxer(socket) as Muxer
    return { muxer, self: { name, id: 'page' }, gateway: USERS_GATEWAY, welcome }
  }
}

/** Opens a stream and agrees on its protocol. */
export async function newStream(muxer: Muxer, protocol: string, signal: AbortSignal): Promise<Stream> {
  const stream = await muxer.createStream()
  try {
    await select(stream, protocol, { signal })
    return stream
  } catch (error) {
    stream.abort(error as Error)
    throw error
  }
}
