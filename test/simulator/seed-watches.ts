import { isDeepStrictEqual } from 'node:util'
import type { Input } from '../../discovery/core/state/input.ts'
import { seedsNow } from '../../discovery/seeds/describe-seeds.ts'
import { backoffMs, jitter } from '../../node/async/backoff.ts'
import type { SimulatedActor } from './actor.ts'
import type { Connections } from './connections.ts'
import { MESH_NAME } from './places.ts'
import type { Place, Places } from './places.ts'
import type { Rng } from './rng.ts'
import type { VirtualClock } from './virtual-clock.ts'

/** What the watches need of their simulation. */
export interface SeedSurroundings {
  readonly clock: VirtualClock
  readonly rng: Rng
  readonly places: Places
  readonly connections: Connections
  /** The greatest age of an answer from DNS, in milliseconds. */
  readonly dnsCacheMs: number
  give(actor: SimulatedActor, input: Input): void
  /** Runs something when the actor's process runs. */
  whenAwake(actor: SimulatedActor, run: () => void): void
}

/** One root's look-ups of one entry of `join`. */
interface Watch {
  readonly actor: SimulatedActor
  readonly seed: string
  /** The last answer, and when it was asked for, on the root's clock. */
  addresses: readonly string[] | undefined
  askedAt: number
  /** The peer id last found at each address. */
  readonly found: Map<string, string>
  isSearching: boolean
  rounds: number
}

/** Looks up and dials the option `join` of each root, as `discovery/seeds/seed-watch.ts` does. */
export class SeedWatches {
  readonly #world: SeedSurroundings
  readonly #watches = new WeakMap<SimulatedActor, readonly Watch[]>()
  readonly #caches = new Map<Place, { readonly addresses: readonly string[]; readonly until: number }>()

  constructor(world: SeedSurroundings) {
    this.#world = world
  }

  start(actor: SimulatedActor): void {
    const watches = this.#world.places.join.map((seed): Watch => ({
      actor,
      seed,
      addresses: undefined,
      askedAt: -Infinity,
      found: new Map(),
      isSearching: true,
      rounds: 0,
    }))
    this.#watches.set(actor, watches)
    for (const watch of watches) this.#after(watch, 1, () => this.#round(watch))
  }

  /** Gives a root's core the seeds, if they have changed. */
  tell(actor: SimulatedActor): void {
    const watches = this.#watches.get(actor)
    if (watches === undefined || actor.isOlder) return
    const { clock, places } = this.#world
    const foundAt = (seed: string) => {
      const { addresses, found } = watches.find((watch) => watch.seed === seed)!
      return addresses?.map((address) => ({ address, peerId: found.get(address) }))
    }
    const found = seedsNow(actor.core, { hints: [], places: places.join }, foundAt, actor.localTime(clock.now))
    const seeds = { ...found, askedAt: Math.min(...watches.map(({ askedAt }) => askedAt)) }
    if (!isDeepStrictEqual(seeds, actor.core.election.seeds)) this.#world.give(actor, { type: 'seeds', seeds })
  }

  #round(watch: Watch): void {
    const { actor, seed, found } = watch
    const addresses = seed === MESH_NAME ? this.#lookUp(actor.place) : [seed]
    // A name without addresses fails to resolve, and the last answer stays.
    if (addresses.length === 0) return this.#endRound(watch, true)
    watch.addresses = addresses
    watch.askedAt = actor.localTime(this.#world.clock.now)
    for (const address of found.keys()) if (!addresses.includes(address)) found.delete(address)
    const wanted = addresses.filter((address) => actor.core.registry.get(found.get(address) ?? '') === undefined)
    if (wanted.length === 0) return this.#endRound(watch, true)
    const outcomes: boolean[] = []
    for (const address of wanted) {
      this.#dial(watch, address, (isAnswered) => {
        if (outcomes.push(isAnswered) === wanted.length) this.#endRound(watch, outcomes.every(Boolean))
      })
    }
  }

  /** @param onEnd gets whether the address has answered or refused */
  #dial(watch: Watch, address: string, onEnd: (isAnswered: boolean) => void): void {
    const { actor, found } = watch
    const { places, connections } = this.#world
    const place = places.all.find((one) => one.address === address)
    const { after, outcome } = connections.identify(actor, place)
    this.#after(watch, after, () => {
      if (typeof outcome === 'string') return onEnd(outcome === 'refused')
      found.set(address, outcome.id)
      const peers = [{ peerId: outcome.id, addrs: [address], eager: true }]
      if (outcome !== actor) this.#world.give(actor, { type: 'peers', peers })
      onEnd(true)
    })
  }

  #endRound(watch: Watch, isComplete: boolean): void {
    const { actor } = watch
    if (isComplete && watch.isSearching) {
      watch.isSearching = false
      this.#world.give(actor, { type: 'searched' })
    }
    this.tell(actor)
    const { joined, arbiter, profile } = actor.core
    const longest = arbiter === null ? profile.claimRenew : profile.lostRetry
    const waitMs = backoffMs(joined ? watch.rounds++ : 0, profile.joinRetry, longest)
    this.#after(watch, jitter(waitMs, this.#world.rng()), () => this.#round(watch))
  }

  /** A machine's resolver repeats an answer, which may have been old when it came. */
  #lookUp(place: Place): readonly string[] {
    const { clock, rng, places, dnsCacheMs } = this.#world
    const cached = this.#caches.get(place)
    if (cached !== undefined && clock.now < cached.until) return cached.addresses
    const madeAt = clock.now - (place.dnsAge ?? rng()) * dnsCacheMs
    const addresses = places.listedAt(madeAt)
    this.#caches.set(place, { addresses, until: clock.now + rng() * (madeAt + dnsCacheMs - clock.now) })
    return addresses
  }

  #after({ actor }: Watch, ms: number, run: () => void): void {
    this.#world.clock.after(ms, () => this.#world.whenAwake(actor, run))
  }
}
