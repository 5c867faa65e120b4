import type { SimulatedActor } from './actor.ts'
import type { Step } from './laws/law.ts'
import { between } from './rng.ts'
import type { Simulation } from './simulation.ts'

/** Above the ids of the fault `claim`. */
const FIRST_ID = 2 ** 32

/** Lets every root call one singleton from its start: it claims the name again after a loss, and releases it when it stops. */
export class Contenders {
  /** The longest time without work that has ended, in milliseconds. */
  #longestPause = 0
  #idleSince: number | undefined
  readonly #simulation: Simulation
  /** The id of each caller's claim. */
  readonly #calls = new Map<SimulatedActor, number>()
  readonly #workers = new Set<SimulatedActor>()
  readonly #watcher = {
    onStep: (step: Step) => this.#onStep(step),
    onEnd: (actor: SimulatedActor) => {
      this.#calls.delete(actor)
      this.#stopWork(actor)
    },
  }
  #lastId = FIRST_ID

  constructor(simulation: Simulation) {
    this.#simulation = simulation
    this.#idleSince = simulation.now
    simulation.watchers.add(this.#watcher)
  }

  get workers(): SimulatedActor[] {
    return [...this.#workers]
  }

  /** The longest time without work since the last call, in milliseconds. A pause that still lasts counts. */
  takeLongestPause(): number {
    const { now } = this.#simulation
    const longest = Math.max(this.#longestPause, now - (this.#idleSince ?? now))
    this.#longestPause = 0
    return longest
  }

  /** Ends all calls. */
  close(): void {
    this.#simulation.watchers.delete(this.#watcher)
    for (const actor of this.#calls.keys()) this.#cancel(actor)
  }

  #onStep({ actor, input, effects }: Step): void {
    if (input.type === 'start' && actor.parent === undefined) this.#callSoon(actor)
    if (input.type === 'leave') this.#cancel(actor)
    for (const effect of effects) {
      if (effect.type !== 'emit') continue
      const { event } = effect
      if (!('id' in event) || event.id < FIRST_ID) continue
      if (event.type === 'claimed') this.#startWork(actor)
      if (event.type !== 'claimLost') continue
      this.#stopWork(actor)
      if (this.#calls.has(actor)) this.#callSoon(actor)
    }
  }

  #callSoon(actor: SimulatedActor): void {
    const { clock, rng } = this.#simulation
    const [lost, id] = [this.#calls.get(actor), ++this.#lastId]
    this.#calls.set(actor, id)
    clock.after(between(rng, 1, 100), () => {
      if (lost !== undefined) this.#simulation.give(actor, { type: 'unclaim', ids: [lost] })
      if (this.#calls.get(actor) === id) this.#simulation.give(actor, { type: 'claim', id, name: 'job' })
    })
  }

  #cancel(actor: SimulatedActor): void {
    const { clock, rng } = this.#simulation
    const id = this.#calls.get(actor)
    if (id === undefined) return
    this.#calls.delete(actor)
    clock.after(between(rng, 0, 4), () => this.#simulation.give(actor, { type: 'unclaim', ids: [id] }))
  }

  #startWork(actor: SimulatedActor): void {
    const { now } = this.#simulation
    this.#longestPause = Math.max(this.#longestPause, now - (this.#idleSince ?? now))
    this.#idleSince = undefined
    this.#workers.add(actor)
  }

  #stopWork(actor: SimulatedActor): void {
    if (this.#workers.delete(actor) && this.#workers.size === 0) this.#idleSince = this.#simulation.now
  }
}
