import type { Connection } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { showActor } from '../../errors/errors.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { isRelayed, relayedBy, withPeer } from '../connections/multiaddrs.ts'
import type { Failure, Found } from '../connections/peer-records.ts'
import { firstWay, isDialable, openCarrier, reverse, type RouteParts, untilConnected } from './carriers.ts'
import { describeNoRoute, type Refusal } from './no-route.ts'
import { ask } from './requests.ts'
import type { RoutePlan, SearchWidth, Stop } from './route-map.ts'

/** The time to find a route. It starts again while the peer is alive and only busy. @limit Connections */
export const ROUTE_SEARCH_MS = 8_000

const SIGNS_OF_LIFE: ReadonlySet<Refusal> = new Set(['too-far', 'full', 'peer-off'])

/** Connects to a peer through a root that reaches both, or by having the peer dial this actor. */
export async function findRoute(
  route: RouteParts,
  peer: string,
  width: SearchWidth,
  signal: AbortSignal,
): Promise<Found> {
  const search = new RouteSearch(route, peer, width)
  const { node, dialling } = route
  const keepWaiting = (): boolean => dialling.isAccepted(peer) && dialling.liveness.isAlive(peer)
  const run = async (limit: AbortSignal): Promise<Connection> =>
    await untilConnected(node, peer, limit, async (own) => await search.run(own))
  try {
    return await withLoopTimeout(ROUTE_SEARCH_MS, run, { signal, keepWaiting })
  } catch {
    // The search has kept the answer of each relay, which says more than its last error.
    return search.failure()
  }
}

class RouteSearch {
  readonly #route: RouteParts
  readonly #peer: string
  readonly #width: SearchWidth
  readonly #refusals = new Map<Stop, Refusal>()
  /** Aborts when the peer's own root cannot connect to it. */
  readonly #gone = new AbortController()
  #plan: RoutePlan | undefined
  /** Why there is no plan, although the peer may be alive. */
  #unplanned: string | undefined
  /** Whether a relay that this observer cannot dial is asked to dial it through its gate. */
  #circuit = false

  constructor(route: RouteParts, peer: string, width: SearchWidth) {
    this.#route = route
    this.#peer = peer
    this.#width = width
  }

  async run(signal: AbortSignal): Promise<Connection> {
    const plan = await this.#getPlan(signal)
    this.#plan = plan
    if (plan === undefined || plan.isOff || this.#route.map.isOff) throw new Error('no relay may be used')
    const self = this.#route.node.peerId.toString()
    const relays = plan.relays.filter(({ id }) => id !== self)
    const through = (relay: Stop) => async (own: AbortSignal) => await this.#through(relay, own)
    const ways = relays.map(through)
    // If the peer can dial this actor, no relay is needed.
    if (relays[0] !== undefined && isDialable(this.#route))
      ways.unshift(
        async (own) => await reverse(this.#route, await this.#connectTo(relays[0]!, own), { peer: this.#peer }, own),
      )
    const wanted = AbortSignal.any([signal, this.#gone.signal])
    const { isObserver = false, planner } = this.#route.map
    // A circuit through the gate adds a hop, so it waits while the gate alone may lead to the peer.
    this.#circuit = isObserver && !relays.some(({ id }) => id === planner())
    return await firstWay(ways, wanted).catch(async (error: unknown) => {
      if (!isObserver || this.#circuit) throw error
      this.#circuit = true
      return await firstWay(relays.filter((relay) => this.#refusals.get(relay) === 'unreachable').map(through), wanted)
    })
  }

  failure(): Failure | undefined {
    if (this.#unplanned !== undefined)
      return { text: `${this.#route.map.name} cannot dial it, and ${this.#unplanned}`, mayBeAlive: true }
    if (this.#plan === undefined || this.#gone.signal.aborted) return undefined
    const refusals = [...this.#refusals].map(([relay, refusal]) => [showActor(relay), refusal] as const)
    return {
      text: describeNoRoute(this.#route.map, this.#peer, this.#plan, refusals),
      mayBeAlive: refusals.some(([, refusal]) => SIGNS_OF_LIFE.has(refusal)),
      isPartial: this.#plan.isPartial === true,
      asked: [...this.#refusals.keys()].map(({ id }) => id),
    }
  }

  async #getPlan(signal: AbortSignal): Promise<RoutePlan | undefined> {
    const { map, history } = this.#route
    const planner = map.planner()
    if (planner === undefined) return await map.plan?.(this.#peer, history, this.#width)
    this.#unplanned = `the root ${planner.slice(-8)}, which chooses its relays, has not answered: try again`
    const connection = await openCarrier(this.#route, planner, {}, signal)
    const { plan } = await ask(connection, { verb: 'plan', peer: this.#peer }, signal)
    this.#unplanned = undefined
    return plan
  }

  async #connectTo({ id, addresses }: Stop, signal: AbortSignal): Promise<Connection> {
    const planner = this.#route.map.planner()
    return await openCarrier(
      this.#route,
      id,
      { addresses, messengers: planner ? [planner] : [], circuit: this.#circuit },
      signal,
    )
  }

  async #through(relay: Stop, signal: AbortSignal): Promise<Connection> {
    const { dialling, parts } = this.#route
    const peer = this.#peer
    const ended = new AbortController()
    const noteBusy = (): void => dialling.noteAccepted(peer, ended.signal)
    try {
      this.#refusals.set(relay, 'unreachable')
      const carrier = await this.#connectTo(relay, signal)
      this.#refusals.set(relay, 'no-route')
      const { status } = await ask(carrier, { verb: 'relay', peer }, signal, noteBusy)
      if (status !== 'ok') throw this.#refuse(relay, status as Refusal)
      noteBusy()
      this.#route.expect('outbound', relay.id, peer)
      const address = withPeer(relayedBy(addressOf(carrier)), peer)
      return await parts.transportManager.dial(multiaddr(address), { signal, onDemand: true })
    } finally {
      ended.abort()
    }
  }

  #refuse(relay: Stop, refusal: Refusal): Error {
    this.#refusals.set(relay, refusal)
    const error = new Error(`${showActor(relay)} does not relay: ${refusal}`)
    if (refusal === 'no-route' && relay.id === this.#plan?.root) this.#gone.abort(error)
    return error
  }
}

/** A relay's part of a relayed address. Hole punching dials it, if it has a port. */
function addressOf({ remoteAddr, remotePeer }: Connection): string {
  const address = remoteAddr.toString()
  return withPeer(isRelayed(address) || !address.includes('/tcp/') ? '' : address, remotePeer.toString())
}
