import type { SimulatedActor } from '../actor.ts'
import { faults } from '../faults/all.ts'
import { Broken } from '../laws/law.ts'
import type { Scenario } from '../mutants/scenarios.ts'
import { between, pick, type Rng, seeded, shuffled, wholeBetween } from '../rng.ts'
import { Callers } from './callers.ts'

const STEPS = 40
const OTHER_FAULTS = [
  'weather',
  'slowPlace',
  'muteArbiter',
  'oneWay',
  'bridge',
  'flapping',
  'rejectingFirewall',
  'closedPort',
  'resets',
  'pauses',
  'pausedArbiter',
] as const

/**
 * Callers are split, moved, killed, replaced and rolled out, with right and wrong seeds, while never more than `replicas`
 * of them live. Each side resets the roll at once, so only their votes keep the work from running twice. In the end, somebody must work.
 */
export const randomReplicas: Scenario = (seed, core) => {
  const rng = seeded(seed ^ 0x7e91)
  const replicas = pick(rng, [2, 3, 3, 3, 3, 4, 5, 5])!
  const callers = new Callers({ seed, replicas, core, resetAfterMs: 0 })
  const game = new Game(callers, rng)
  for (let hosts = wholeBetween(rng, 0, 2); hosts > 0; hosts--) callers.startRoot()
  for (let started = 0; started < replicas; started++) game.startCaller(0)
  const steps = [
    game.split,
    game.split,
    game.move,
    game.move,
    game.heal,
    game.replace,
    game.replace,
    game.rollOut,
    game.release,
    game.disturb,
  ]
  try {
    for (let step = 0; step < STEPS; step++) {
      callers.wait(rng() < 0.5 ? between(rng, 0, 2_000) : between(rng, 2_000, 20_000))
      pick(rng, steps)!()
    }
    game.reunite()
    callers.untilWork('the work goes on when its callers can talk again', 60_000)
    return undefined
  } catch (error) {
    if (error instanceof Broken) return error
    throw error
  }
}

class Game {
  readonly #callers: Callers
  readonly #rng: Rng

  constructor(callers: Callers, rng: Rng) {
    this.#callers = callers
    this.#rng = rng
  }

  /** A new caller is a root or a child. It is told of any roots, of none, or of those of its side. It may call twice. */
  startCaller(side: number): void {
    const callers = this.#callers
    const near = callers.simulation.roots().filter(({ place }) => callers.sides.get(place) === side)
    const peers = pick(this.#rng, [undefined, [], near.map(hintOf), near.map(hintOf)])
    const root = callers.startRoot({ peers }, side)
    const caller = this.#rng() < 0.25 ? callers.simulation.startChild(`${root.id}.child`, root) : root
    callers.call(caller)
    if (this.#rng() < 0.15) callers.call(caller)
  }

  readonly split = (): void => {
    for (const root of this.#callers.simulation.roots()) this.#callers.move([root], this.#anySide())
  }

  readonly move = (): void => {
    this.#callers.move([pick(this.#rng, this.#callers.living)!], this.#anySide())
    this.#introduce()
  }

  readonly heal = (): void => {
    this.#callers.move(this.#callers.simulation.roots(), 0)
    this.#introduce()
  }

  readonly replace = (): void => {
    const { simulation, living } = this.#callers
    const victim = pick(this.#rng, living)!
    simulation.crash(victim, victim.parent === undefined && this.#rng() < 0.5)
    this.startCaller(this.#anySide())
  }

  readonly rollOut = (): void => {
    const pauseMs = between(this.#rng, 0, 8_000)
    for (const old of shuffled(this.#rng, this.#callers.living)) {
      this.#callers.leave(old)
      this.#callers.wait(50)
      // A frozen caller is killed.
      this.#callers.simulation.crash(old)
      this.startCaller(this.#anySide())
      this.#callers.wait(pauseMs)
    }
  }

  readonly release = (): void => {
    for (const worker of this.#callers.workers) this.#callers.release(worker)
  }

  readonly disturb = (): void => {
    const { simulation } = this.#callers
    const { fault, lasts } = faults[pick(this.#rng, OTHER_FAULTS)!]
    const ms = between(this.#rng, lasts[0], lasts[1])
    const end = fault(simulation, this.#rng, ms)
    if (end !== undefined) simulation.clock.after(ms, end)
  }

  reunite(): void {
    this.#callers.wait(12_000)
    this.heal()
  }

  /** Roots look their seeds up again. */
  #introduce(): void {
    const { simulation } = this.#callers
    const peers = simulation.roots().map(hintOf)
    for (const root of simulation.roots()) simulation.give(root, { type: 'peers', peers })
  }

  #anySide(): number {
    return wholeBetween(this.#rng, 0, 1)
  }
}

export function hintOf({ id, address }: SimulatedActor): { peerId: string; addrs: string[]; eager: true } {
  return { peerId: id, addrs: [address], eager: true }
}
