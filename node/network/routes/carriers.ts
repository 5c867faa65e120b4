import { once } from 'node:events'
import type { Connection, Libp2p } from '@libp2p/interface'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { onAbort } from '../../scopes/on-abort.ts'
import { announcedAddresses } from '../connections/announced-addresses.ts'
import { onDemand } from '../connections/connection-kinds.ts'
import { firstToAnswer } from '../connections/dial-race.ts'
import { DIAL_TIMEOUT_MS, type Dialling, type Libp2pComponents } from '../connections/dialling.ts'
import { isExternalAddress } from '../connections/multiaddrs.ts'
import { type Answer, ask, type Request } from './requests.ts'
import type { RelayHistory, RouteMap } from './route-map.ts'

/** The parts of an actor that routing works with. */
export interface RouteParts {
  readonly node: Libp2p
  readonly dialling: Dialling
  readonly parts: Libp2pComponents
  readonly map: RouteMap
  /** Makes the next connection with a peer through a relay count as on-demand. */
  expect(direction: Connection['direction'], relay: string, peer: string): void
  readonly history: RelayHistory
}

interface Ways extends Pick<Request, 'circuit'> {
  readonly addresses?: readonly string[]
  /** The roots that may ask the peer to dial. */
  readonly messengers?: readonly string[]
}

/** Returns or opens a connection that may carry a relayed one. It dials the peer, and soon also asks the peer to dial. */
export async function openCarrier(
  route: RouteParts,
  peer: string,
  { addresses = [], messengers = [], circuit = false }: Ways,
  signal: AbortSignal,
): Promise<Connection> {
  const { node, dialling, history } = route
  const open = history.carrierTo(peer)
  if (open !== undefined) return open
  const dial = async (): Promise<Connection> => await dialling.dialAnew(peer, addresses)
  const others = messengers.filter((root) => root !== peer && root !== node.peerId.toString())
  const reversals = (circuit || isDialable(route) ? others : []).map(
    (root) => async (own: AbortSignal) =>
      await reverse(route, await openCarrier(route, root, {}, own), { peer, circuit }, own),
  )
  // A peer behind a firewall may connect by itself, long before the dial's timeout.
  const isCarrier = (connection: Connection): boolean => !onDemand.has(connection)
  await untilConnected(node, peer, signal, async (own) => await firstWay([dial, ...reversals], own), isCarrier)
  const opened = history.carrierTo(peer)
  if (opened === undefined) throw new Error('the connection has closed')
  return opened
}

/** Starts ways to connect one after another, and returns the first connection. */
export async function firstWay(
  ways: readonly ((signal: AbortSignal) => Promise<Connection>)[],
  signal: AbortSignal,
): Promise<Connection> {
  // A connection that comes late is closed as a duplicate, or when it is idle.
  const keep = (): void => {}
  return await firstToAnswer(ways, async (way, own) => await way(own), keep, signal)
}

/** A peer was asked to dial this actor, and has not. */
export class NotDialled extends Error {
  readonly status: Answer['status']

  constructor(status: Answer['status']) {
    super(`the peer has not dialled this actor: ${status}`)
    this.status = status
  }
}

/** Whether this actor has an address for other machines. A firewall may still hide it. */
export function isDialable({ node, parts }: RouteParts): boolean {
  return announcedAddresses(node, parts.addressManager).some(isExternalAddress)
}

/** Has a root tell a peer to dial this actor, and returns the peer's connection. */
export async function reverse(
  route: RouteParts,
  root: Connection,
  { peer, circuit }: Omit<Request, 'verb'>,
  signal: AbortSignal,
): Promise<Connection> {
  if (circuit === true) await route.parts.loadRelay?.()
  return await untilConnected(route.node, peer, signal, async (own) => {
    const { status } = await ask(root, { verb: 'reverse', peer, circuit }, own, () =>
      route.dialling.noteAccepted(peer, own),
    )
    if (status !== 'ok') throw new NotDialled(status)
    // The dialler's handshake ends first.
    await withLoopTimeout(DIAL_TIMEOUT_MS, (limit) => once(limit, 'abort'), { signal: own })
    throw new Error('the connection that the peer has opened has not arrived')
  })
}

/** Runs `work`, and aborts it as soon as a connection with the peer opens in another way. */
export async function untilConnected(
  node: Libp2p,
  peer: string,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<Connection>,
  counts: (connection: Connection) => boolean = isNotOwnCircuit,
): Promise<Connection> {
  const { promise, resolve, reject } = Promise.withResolvers<Connection>()
  const onOpen = ({ detail }: CustomEvent<Connection>): void => {
    if (detail.remotePeer.toString() === peer && counts(detail)) resolve(detail)
  }
  const ended = new AbortController()
  const unlink = onAbort([signal], reject)
  node.addEventListener('connection:open', onOpen)
  work(ended.signal).then(resolve, reject)
  try {
    return await promise
  } finally {
    node.removeEventListener('connection:open', onOpen)
    unlink()
    ended.abort(new Error('the peer is connected, or no longer wanted'))
  }
}

function isNotOwnCircuit(connection: Connection): boolean {
  return connection.direction === 'inbound' || !onDemand.has(connection)
}
