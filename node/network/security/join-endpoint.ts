import type { ConnectionEncrypter, MessageStream, SecureConnectionOptions } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import type { Identity } from './identity.ts'
import { MAX_HANDSHAKE_MS } from '../libp2p-internals/inbound-handshakes.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { deriveFrom, MAX_SECRETS } from './mesh-secrets.ts'
import { offerKeys, takeOffer } from './secret-offer.ts'
import { throwIfWrongPeer } from './wrong-peer.ts'
import { directTransports } from '../transports/direct-transports.ts'

/** The encryption protocol that a joiner negotiates to redeem an invitation. */
export const JOIN_PROTOCOL = '/greenroom/door/1'
/** Maximum bytes in a join request. @limit Protocol */
export const MAX_QUESTION_BYTES = 4 * 1024
/** Maximum bytes in a join response. @limit Protocol */
const MAX_ANSWER_BYTES = 1024 * 1024
/** Milliseconds for one join request, from the handshake to the response. @limit Protocol */
export const VISIT_TIMEOUT_MS = 5_000
/** Maximum concurrent join requests. Further ones are refused. @limit Protocol */
export const MAX_VISITS = 16
/** Maximum keys that a join endpoint accepts. @limit Internal */
const MAX_DOOR_KEYS: number = MAX_SECRETS
/** Milliseconds that a joiner has to read the response and disconnect. */
const LEAVE_MS = 1_000

/** Handles requests from peers that have an invitation but not the mesh secret. */
export interface JoinEndpoint {
  /**
   * The accepted keys, newest first, at most {@link MAX_DOOR_KEYS}. Each is 32 bytes, is carried by invitations, and
   * does not reveal the mesh secret.
   */
  keys(): readonly Uint8Array[]
  /**
   * @param peer the joiner's peer id, authenticated by Noise
   * @param key the key that the joiner used
   */
  answer(request: Uint8Array, peer: string, key: Uint8Array): Promise<Uint8Array>
}

type MakeNoise = ReturnType<typeof noise>
type Components = Parameters<MakeNoise>[0]

/**
 * An encrypter whose connections carry one request and one response, and never become mesh connections.
 *
 * Noise needs its prologue before the first message. So joiners negotiate a separate protocol in order to share a port
 * with members.
 */
export function joinEncrypter(endpoint: JoinEndpoint): (components: Components) => ConnectionEncrypter {
  return (components) => {
    let active = 0
    const secureInbound = async (stream: MessageStream, options: SecureConnectionOptions = {}): Promise<never> => {
      if (active >= MAX_VISITS) throw new Error(`${MAX_VISITS} join requests are already in progress`)
      active++
      try {
        const visit = (signal: AbortSignal) => receive(endpoint, components, stream, options, signal)
        await withLoopTimeout(VISIT_TIMEOUT_MS, visit, { signal: options.signal })
      } finally {
        active--
      }
      throw new Error('the join request is complete')
    }
    const secureOutbound = async (): Promise<never> =>
      await Promise.reject(new Error('members do not dial the join endpoint'))
    return { protocol: JOIN_PROTOCOL, secureInbound, secureOutbound }
  }
}

/**
 * Sends a request to a root's join endpoint and returns the response.
 *
 * @param addresses multiaddrs ending in a peer id, tried in turn
 * @throws Error when no address answers, or the key is refused
 */
export async function requestJoin(
  addresses: readonly string[],
  identity: Identity,
  key: Uint8Array,
  request: Uint8Array,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  return await outsideScopes(async () => {
    let answer: Uint8Array | undefined
    const joiner = (components: Components): ConnectionEncrypter => ({
      protocol: JOIN_PROTOCOL,
      secureInbound: async () => await Promise.reject(new Error('a joiner accepts no connections')),
      secureOutbound: async (stream, options) => {
        await offerKeys(stream, [offerKeyOf(key)], options?.signal === undefined ? {} : { signal: options.signal })
        answer = await ask(joinNoise(key)(components), stream, request, options).catch((error: unknown) => {
          throwIfWrongPeer(error)
          throw error
        })
        throw new Error('the join request is complete')
      },
    })
    const node = await createLibp2p({
      start: false,
      privateKey: identity.privateKey,
      transports: await directTransports(),
      connectionEncrypters: [joiner],
      // libp2p's own limit counts real time, so it must not be the one that fires.
      connectionManager: { addressDialTimeout: MAX_HANDSHAKE_MS, reconnectRetries: 0 },
      connectionMonitor: { enabled: false },
    })
    await node.start()
    try {
      const failures: unknown[] = []
      for (const address of addresses) {
        const dial = async (limit: AbortSignal): Promise<unknown> =>
          await node.dial(multiaddr(address), { signal: limit })
        await withLoopTimeout(VISIT_TIMEOUT_MS, dial, { signal }).catch((error: unknown) => {
          failures.push(error)
        })
        if (answer !== undefined) return answer
        signal?.throwIfAborted()
      }
      throw failures.length === 1 ? failures[0] : new AggregateError(failures, 'none of the addresses answered')
    } finally {
      await node.stop()
    }
  })
}

function joinNoise(key: Uint8Array): MakeNoise {
  return noise({ prologueBytes: deriveFrom(key, JOIN_PROTOCOL) })
}

function offerKeyOf(key: Uint8Array): Uint8Array {
  return deriveFrom(key, `${JOIN_PROTOCOL}/offer`)
}

async function receive(
  endpoint: JoinEndpoint,
  components: Components,
  stream: MessageStream,
  options: SecureConnectionOptions,
  signal: AbortSignal,
): Promise<void> {
  const keys = endpoint.keys().slice(0, MAX_DOOR_KEYS)
  const key = keys[await takeOffer(stream, keys.map(offerKeyOf), { signal })]!
  const { connection, remotePeer } = await joinNoise(key)(components).secureInbound(stream, {
    ...options,
    signal,
    skipStreamMuxerNegotiation: true,
  })
  const frames = lpStream(connection, { maxDataLength: MAX_QUESTION_BYTES })
  const request = (await frames.read({ signal })).subarray()
  await frames.write(await endpoint.answer(request, remotePeer.toString(), key), { signal })
  // Returning aborts the connection, so wait for the joiner to read the response and disconnect.
  await withLoopTimeout(LEAVE_MS, (limit) => frames.read({ signal: limit })).catch(() => {})
}

async function ask(
  encrypter: ConnectionEncrypter,
  stream: MessageStream,
  request: Uint8Array,
  options: SecureConnectionOptions = {},
): Promise<Uint8Array> {
  const { connection } = await encrypter.secureOutbound(stream, { ...options, skipStreamMuxerNegotiation: true })
  const frames = lpStream(connection, { maxDataLength: MAX_ANSWER_BYTES })
  const signals = options.signal === undefined ? {} : { signal: options.signal }
  await frames.write(request, signals)
  return (await frames.read(signals)).subarray()
}
