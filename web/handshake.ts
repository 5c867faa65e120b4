// libp2p's own handshake and multiplexer, without its node: the peer store and dial queue would not fit a page's size.
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { Stream, StreamMuxer, Upgrader } from '@libp2p/interface'
import { select } from '@libp2p/multistream-select'
import { noise } from '@libp2p/noise'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { yamux } from '@libp2p/yamux'
import { dropLateFrames } from '../node/network/libp2p-internals/late-frames.ts'
import { MeshSecrets } from '../node/network/security/mesh-secrets.ts'
import { secretNoise } from '../node/network/security/secret-noise.ts'
import { gatewayIdOf, type GuestInvitation } from '../rpc/guest/guest-invitation.ts'
import type { Socket } from './socket.ts'

export interface Muxer extends StreamMuxer {
  ping(): Promise<number>
}

/** Authenticates the gateway and encrypts the socket. The page has a new peer id on each connection. */
export async function handshake(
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
