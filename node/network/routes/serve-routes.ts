import type { Connection, Stream } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { LoopTimer, withLoopTimeout } from '../../scopes/loop-timer.ts'
import { onAbort } from '../../scopes/on-abort.ts'
import { ATTEMPT_DELAY_MS } from '../connections/dial-race.ts'
import { circuitOf, relaysIn } from '../connections/multiaddrs.ts'
import { answers } from '../connections/unresponsive-connections.ts'
import { countCircuits, MAX_RELAYED_CONNECTIONS } from '../nat/relay-limits.ts'
import { NotDialled, openCarrier, type RouteParts } from './carriers.ts'
import { ROUTE_SEARCH_MS } from './find-route.ts'
import { type Answer, answer, ask, type Request } from './requests.ts'

/** Milliseconds in which a peer must answer over a relayed connection, to count as alive. */
const SIGN_OF_LIFE_MS = 1_000

/** Answers one request about a route. */
export async function serveRoute(
  route: RouteParts,
  stream: Stream,
  asker: string,
  closing: AbortSignal,
): Promise<void> {
  const wanted = new AbortController()
  const giveUp = (): void => wanted.abort(new Error('the answer is no longer wanted'))
  const unlink = onAbort([closing], giveUp)
  stream.addEventListener('close', giveUp, { once: true })
  let isBusy = false
  const serve = async (signal: AbortSignal): Promise<void> =>
    await answer(stream, signal, async (request, sayBusy) => {
      const onBusy = (): void => {
        isBusy = true
        sayBusy()
      }
      return await handle(route, request, { asker, signal, onBusy })
    })
  try {
    // The asker decides how long to wait for a busy peer.
    await withLoopTimeout(ROUTE_SEARCH_MS, serve, { signal: wanted.signal, keepWaiting: () => isBusy })
  } finally {
    unlink()
    giveUp()
  }
}

interface Context {
  readonly asker: string
  readonly signal: AbortSignal
  readonly onBusy: () => void
}

async function handle(route: RouteParts, request: Request, context: Context): Promise<Answer> {
  const { verb, peer } = request
  const { map, history } = route
  if (verb === 'plan') return { status: 'ok', plan: await map.plan?.(peer, history) }
  if (verb === 'accept') return await accept(route, context.asker, peer)
  if (verb === 'dial') return await dial(route, request, context.asker)
  if (map.isOff || map.planner() !== undefined) return { status: 'off' }
  await map.whenKnown(peer)
  const isWaiting = (): boolean => route.dialling.isAccepted(peer) || history.carrierTo(peer) !== undefined
  const timer = new LoopTimer(ATTEMPT_DELAY_MS, context.onBusy, () => !isWaiting())
  try {
    return await (verb === 'relay' ? relay(route, peer, context) : passOnReversal(route, request, context))
  } finally {
    timer.stop()
  }
}

async function accept(route: RouteParts, relayId: string, caller: string): Promise<Answer> {
  if (route.map.isOff) return { status: 'peer-off' }
  await route.parts.loadRelay?.()
  route.expect('inbound', relayId, caller)
  return { status: 'ok' }
}

/** It dials even if it has a connection to the peer, because the peer has found that one dead. */
async function dial({ map, dialling }: RouteParts, { peer, circuit = false }: Request, root: string): Promise<Answer> {
  if (map.isOff) return { status: 'peer-off' }
  if (!circuit) await map.whenKnown(peer)
  const dialled = await dialling.dialAnew(peer, circuit ? [circuitOf(root)] : []).catch(toNothing)
  return { status: dialled === undefined ? 'no-route' : 'ok' }
}

async function passOnReversal(
  route: RouteParts,
  { peer, circuit }: Request,
  { asker, signal }: Context,
): Promise<Answer> {
  if (circuit === true) await route.parts.relayForAll()
  const request = async (): Promise<Answer> =>
    await ask(await openCarrier(route, peer, {}, signal), { verb: 'dial', peer: asker, circuit }, signal)
  return (await request().catch(toNothing)) ?? { status: 'no-route' }
}

async function relay(route: RouteParts, peer: string, { asker, signal }: Context): Promise<Answer> {
  const { dialling, map, parts } = route
  if (countCircuits(parts) >= MAX_RELAYED_CONNECTIONS) return { status: 'full' }
  const addresses = dialling.addressesOf(peer) ?? []
  const messengers = [map.rootOf?.(peer) ?? peer, ...relaysIn(addresses).map(({ peerId }) => peerId)]
  const prepare = async (): Promise<Answer> => {
    const carrier = await openCarrier(route, peer, { messengers: [...new Set(messengers)] }, signal)
    return await ask(carrier, { verb: 'accept', peer: asker }, signal)
  }
  const prepared = await prepare().catch(answerOfMessenger)
  if (prepared === undefined) return { status: (await isFar(route, peer)) ? 'too-far' : 'no-route' }
  if (prepared.status !== 'ok') return prepared
  await parts.relayForAll()
  return { status: 'ok' }
}

/** A root that cannot ask its child to dial, because it refuses relays, answers for that child. */
function answerOfMessenger(error: unknown): Answer | undefined {
  const errors: unknown[] = error instanceof AggregateError ? error.errors : []
  return errors.some((one) => one instanceof NotDialled && one.status === 'off') ? { status: 'peer-off' } : undefined
}

/** Whether the peer answers through another relay. */
async function isFar({ node }: RouteParts, peer: string): Promise<boolean> {
  const isAlive = async (connection: Connection): Promise<boolean> =>
    (await answers(connection, SIGN_OF_LIFE_MS)) && connection.status === 'open'
  return (await Promise.all(node.getConnections(peerIdFromString(peer)).map(isAlive))).includes(true)
}

/** The asker learns that there is no route. Why a dial failed is of no use to it. */
function toNothing(): undefined {
  return undefined
}
