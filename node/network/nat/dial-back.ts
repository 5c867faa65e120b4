import { once } from 'node:events'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { isPrivate, lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { ownIpOf } from '../libp2p-internals/connection-fields.ts'
import { firstToAnswer } from '../connections/dial-race.ts'
import type { Libp2pComponents } from '../connections/dialling.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { interfacesFingerprint, ipOf, isOwn, localInterfaces } from '../connections/local-interfaces.ts'
import { isExternalAddress, withoutPeer } from '../connections/multiaddrs.ts'
import { readAddress } from './observed-ports.ts'
import { announcedAddresses } from '../connections/announced-addresses.ts'

/** Asks a relay to dial the requester and report the address that worked. */
const DIAL_BACK_PROTOCOL = '/greenroom/dial-back/1'
/** Milliseconds before a relay reports failure. It accepts one request per member in this time. @limit Protocol */
export const DIAL_BACK_MS = 3_000
/** Maximum addresses in a request. Their ports are also tried on the member's observed IP address. @limit Protocol */
export const MAX_DIAL_BACK_ADDRESSES = 8
/** Maximum concurrent dial-backs per relay. Further requests are aborted. @limit Protocol */
export const MAX_DIALLED_BACK = 64
/** Milliseconds for which a discovered address is advertised without being confirmed again. @limit Internal */
export const MAX_FOUND_AGE_MS = 1_200_000
const MAX_REQUEST_BYTES = 1_024

const PORT = /^(\/ip[46]\/[^/]+)\/tcp\/(\d+)$/

/** Serves dial-back requests, as in libp2p's AutoNAT, so that members can learn whether they are reachable. */
export async function serveDialBack(node: Libp2p, parts: Libp2pComponents, closing: AbortSignal): Promise<void> {
  const dialled = new Set<string>()

  const reach = async (peer: string, addresses: readonly string[], signal: AbortSignal): Promise<string> => {
    const attempt = async (address: string, one: AbortSignal): Promise<string> => {
      const connection = await parts.transportManager.dial(multiaddr(`${address}/p2p/${peer}`), { signal: one })
      connection.abort(new Error('the dial-back is complete'))
      // A route over a container bridge works only from this machine.
      const ip = ownIpOf(connection)
      if (ip !== undefined && !isOwn(ip, localInterfaces()))
        throw new Error('the address is reachable only from this machine')
      return address
    }
    return await firstToAnswer(addresses, attempt, () => {}, signal).catch(() => '')
  }

  const answer = async (stream: Stream, { remotePeer, remoteAddr }: Connection): Promise<void> => {
    const peer = remotePeer.toString()
    const frames = lpStream(stream, { maxDataLength: MAX_REQUEST_BYTES })
    const serve = async (over: AbortSignal): Promise<void> => {
      const ended = once(over, 'abort').then(() => dialled.delete(peer))
      try {
        const asked = await frames.read({ signal: over })
        const announced = Buffer.from(asked.subarray()).toString().split('\n')
        const candidates = candidateAddresses(announced, withoutPeer(remoteAddr), ownPorts(node, parts))
        const found = await reach(peer, candidates, over)
        // A faster failure would reveal which ports of other hosts are open.
        if (found === '') await ended
        await withLoopTimeout(DIAL_BACK_MS, async (signal) => {
          await frames.write(Buffer.from(found), { signal })
          await stream.close({ signal })
        })
      } catch (error) {
        stream.abort(error as Error)
      }
      // A request holds its place for the whole timeout, which limits the rate of dials.
      await ended
    }
    if (closing.aborted) return stream.abort(new Error('the relay is closing'))
    if (dialled.has(peer) || dialled.size >= MAX_DIALLED_BACK)
      return stream.abort(new Error('too many dial-back requests'))
    dialled.add(peer)
    await withLoopTimeout(DIAL_BACK_MS, serve, { signal: closing })
  }

  await node.handle(
    DIAL_BACK_PROTOCOL,
    (stream, connection) => void outsideScopes(async () => await answer(stream, connection)),
  )
}

/** This relay's listen and announced addresses. */
function ownPorts(node: Libp2p, { addressManager, transportManager }: Libp2pComponents): string[] {
  const listening = transportManager.getListeners().flatMap((listener) => listener.getAddrs())
  return [...listening, ...announcedAddresses(node, addressManager)].map(withoutPeer)
}

/**
 * The member's addresses, plus their ports on its observed IP address, which a router may forward. Keeps only addresses
 * that the relay's other clients could dial: no private ones if the relay is public, and no IPv6 if it has IPv4.
 */
function candidateAddresses(announced: readonly string[], seen: string, own: readonly string[]): string[] {
  const ports = portsOf(announced).slice(0, MAX_DIAL_BACK_ADDRESSES)
  const [, ip] = PORT.exec(seen) ?? []
  const outside = ip === undefined ? [] : ports.map((address) => `${ip}/tcp/${PORT.exec(address)?.[2]}`)
  const hasIpv4 = portsOf(own).some(isIpv4)
  const isPublic = own.some(
    (address) =>
      address.startsWith('/dns') || (isPort(address) && isIpv4(address) === hasIpv4 && !isPrivate(multiaddr(address))),
  )
  const here = localInterfaces()
  return portsOf([...outside, ...ports]).filter(
    (address) =>
      isIpv4(address) === hasIpv4 && !here.has(ipOf(address)!) && !(isPublic && isPrivate(multiaddr(address))),
  )
}

/** Whether this is an IP and TCP address that other machines could dial. */
function isPort(address: string): boolean {
  return PORT.test(address) && isExternalAddress(address) && !/^\/ip(4\/0\.|6\/::(\/|ffff:))/i.test(address)
}

function isIpv4(address: string): boolean {
  return address.startsWith('/ip4/')
}

/** The external TCP addresses in a list, normalised and without duplicates. */
function portsOf(addresses: readonly string[]): string[] {
  const ports = addresses.flatMap((address) => {
    try {
      return withoutPeer(multiaddr(address))
    } catch {
      return []
    }
  })
  return [...new Set(ports)].filter(isPort)
}

/** An address that a relay discovered. It is valid until it expires or the local interfaces change. */
interface Found {
  readonly address: string
  readonly until: number
  readonly interfaces: string
}

/** Asks relays whether this actor can be dialled. */
export class DialBackClient {
  readonly #node: Libp2p
  readonly #addresses: Libp2pComponents['addressManager']
  /** Discovered addresses, such as a router's forwarded port, by relay. */
  readonly #found = new Map<string, Found>()

  constructor(node: Libp2p, { addressManager }: Libp2pComponents) {
    this.#node = node
    this.#addresses = addressManager
  }

  /** The discovered addresses to advertise. */
  get found(): string[] {
    if (this.#found.size === 0) return []
    const interfaces = interfacesFingerprint()
    for (const [relay, found] of this.#found)
      if (found.interfaces !== interfaces || performance.now() > found.until) this.#found.delete(relay)
    const addresses = new Set([...this.#found.values()].map(({ address }) => address))
    return [...addresses].map((address) => `${address}/p2p/${this.#node.peerId.toString()}`)
  }

  /**
   * Returns whether a relay can dial this actor. A newly discovered address is advertised until that relay reports
   * otherwise, the address expires, or the local interfaces change.
   *
   * @param relay a direct connection to the relay
   * @throws Error when the peer does not relay for members
   */
  async by(relay: Connection, signal: AbortSignal): Promise<boolean> {
    const interfaces = interfacesFingerprint()
    const known = portsOf(announcedAddresses(this.#node, this.#addresses))
    const reached = await ask(relay, known.slice(0, MAX_DIAL_BACK_ADDRESSES), signal)
    const peer = relay.remotePeer.toString()
    if (reached === '' || known.includes(reached)) this.#found.delete(peer)
    else {
      const address = readAddress(Buffer.from(reached))
      this.#found.set(peer, { address, interfaces, until: performance.now() + MAX_FOUND_AGE_MS })
    }
    return reached !== ''
  }
}

async function ask(relay: Connection, ports: readonly string[], signal: AbortSignal): Promise<string> {
  const stream = await relay.newStream(DIAL_BACK_PROTOCOL, { signal })
  try {
    const frames = lpStream(stream, { maxDataLength: MAX_REQUEST_BYTES })
    await frames.write(Buffer.from(ports.join('\n')), { signal })
    const reached = Buffer.from((await frames.read({ signal })).subarray()).toString()
    await stream.close({ signal })
    return reached
  } catch (error) {
    stream.abort(error as Error)
    throw error
  }
}
