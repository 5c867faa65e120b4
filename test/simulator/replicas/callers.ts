import { holds } from '../../../discovery/core/leases/claims.ts'
import { compareFences, type Fence } from '../../../discovery/core/state/token.ts'
import type { ProfileName } from '../../../discovery/records/profile.ts'
import type { SimulatedActor } from '../actor.ts'
import { Broken, type Law } from '../laws/law.ts'
import { cut } from '../network.ts'
import type { Place } from '../places.ts'
import { between } from '../rng.ts'
import { Simulation } from '../simulation.ts'
import type { CoreUnderTest, RootStart } from '../simulation-options.ts'

export interface CallersOptions {
  readonly seed: number
  readonly replicas: number
  readonly profile?: ProfileName
  /** With this, each side of a split gets an arbiter, and only the votes keep the work from running twice. */
  readonly resetAfterMs?: number
  readonly core?: CoreUnderTest | undefined
}

/** Actors that call one singleton with `replicas`, on a network with sides. Every step is held to the laws of safety. */
export class Callers {
  readonly simulation: Simulation
  /** Machines on different sides do not hear each other. Each begins on side 0. */
  readonly sides = new Map<Place, number>()
  /** How often the work has begun. */
  runs = 0
  readonly #replicas: number
  readonly #calling = new Set<SimulatedActor>()
  /** The last token. Voters keep tokens rising, so it is forgotten when one of those may have ended. */
  #highest: Fence | undefined
  #endedAt = -Infinity
  #lastId = 0

  constructor({ replicas, profile = 'loopback', ...options }: CallersOptions) {
    this.#replicas = replicas
    const laws = [(): Law[] => [this.#law()]]
    const core = options.core === undefined ? {} : { core: options.core }
    const { seed, resetAfterMs } = options
    this.simulation = new Simulation({
      seed,
      profile,
      network: 'lan',
      skew: 'hours',
      resetAfterMs,
      seeds: 3,
      laws,
      ...core,
    })
    const sideOf = (place: Place): number => this.sides.get(place) ?? 0
    this.simulation.network.disturb({ weather: (from, to) => (sideOf(from) === sideOf(to) ? undefined : cut) })
  }

  get living(): SimulatedActor[] {
    return [...this.#calling].filter(({ running }) => running)
  }

  get workers(): SimulatedActor[] {
    return this.living.filter((actor) => this.#heldBy(actor).length > 0)
  }

  /** Starts a root that calls nothing. */
  startRoot(start?: RootStart, side = 0): SimulatedActor {
    const root = this.simulation.startRoot(`r${this.simulation.lives}`, start)
    this.sides.set(root.place, side)
    return root
  }

  /** Lets an actor call the singleton. Like `singleton`, it claims again whenever it has lost the name. */
  call(actor: SimulatedActor): SimulatedActor {
    this.#calling.add(actor)
    this.simulation.give(actor, { type: 'claim', id: ++this.#lastId, name: 'job', replicas: this.#replicas })
    return actor
  }

  /** The work returns, and its actor calls again. */
  release(actor: SimulatedActor): void {
    this.simulation.give(actor, { type: 'unclaim', ids: [...actor.core.claims.own.keys()] })
  }

  /** Stops a caller in order, and the root above it. */
  leave(actor: SimulatedActor): void {
    this.#calling.delete(actor)
    this.release(actor)
    // A shell stays until an arbiter has confirmed the release.
    const { simulation } = this
    const leaveOnceConfirmed = (triesLeft: number): void => {
      const { ackedRound, round } = actor.core.claims
      const root = simulation.get(actor.root)
      if (ackedRound < round && triesLeft > 0) simulation.clock.after(10, () => leaveOnceConfirmed(triesLeft - 1))
      else if (root !== undefined) simulation.give(root, { type: 'leave' })
    }
    leaveOnceConfirmed(100)
  }

  /** Puts these actors' machines on a side. */
  move(actors: readonly SimulatedActor[], side: number): void {
    for (const { place } of actors) this.sides.set(place, side)
    this.simulation.spreadNews()
  }

  wait(ms: number): void {
    this.simulation.clock.runUntil(this.simulation.now + ms)
  }

  /** Returns the milliseconds until somebody works who passes the test. @throws Broken after `withinMs` */
  untilWork(law: string, withinMs: number, test = (_worker: SimulatedActor): boolean => true): number {
    const from = this.simulation.now
    while (!this.workers.some(test)) {
      if (this.simulation.now - from > withinMs) throw new Broken(law, `nobody works after ${withinMs} ms`)
      this.wait(10)
    }
    return this.simulation.now - from
  }

  #heldBy(actor: SimulatedActor): number[] {
    const now = actor.localTime(this.simulation.now)
    return [...actor.core.claims.own.keys()].filter((id) => holds(actor.core, id, now))
  }

  #law(): Law {
    const title = 'with replicas, two never work at once, and tokens rise while the same callers live'
    return {
      title,
      onEnd: () => {
        this.#highest = undefined
        this.#endedAt = this.simulation.now
      },
      onStep: ({ actor, effects }) => {
        for (const effect of effects) {
          if (effect.type !== 'emit') continue
          const { event } = effect
          if (event.type === 'claimLost') this.#callAgain(actor, event.id)
          if (event.type !== 'claimed') continue
          this.runs++
          if (this.#highest !== undefined && compareFences(event.fence, this.#highest) <= 0)
            throw new Broken(title, `${actor.id} begins with a lower token at ${this.simulation.now}`)
          if (this.simulation.now > this.#endedAt + actor.core.profile.claimLease) this.#highest = event.fence
        }
        if (this.living.flatMap((one) => this.#heldBy(one)).length > 1)
          throw new Broken(title, `${this.workers.map(({ id }) => id).join(' and ')} work at ${this.simulation.now}`)
      },
    }
  }

  #callAgain(actor: SimulatedActor, lost: number): void {
    this.simulation.clock.after(between(this.simulation.rng, 0, 300), () => {
      if (!actor.running) return
      this.simulation.give(actor, { type: 'unclaim', ids: [lost] })
      if (this.#calling.has(actor)) this.call(actor)
    })
  }
}
