import type { SimulatedActor } from '../actor.ts'
import { pick } from '../rng.ts'
import type { Simulation } from '../simulation.ts'
import { formMesh, isWhole, longId, quantile, timeUntil, Watch } from './mesh.ts'

/** A measurement's cell in the table, and whether the target is met. */
export interface Measured {
  readonly text: string
  readonly met: boolean
}

/** One row of the table. */
export interface Target {
  readonly id: string
  readonly what: string
  readonly anchor: string
  readonly target: string
  readonly sizes: readonly number[]
  /** Measures it; may leave the mesh with fewer roots. */
  readonly measure: (bench: Bench) => Measured
}

/** Milliseconds. */
export const minute = 60_000

/** A mesh of one size that all rows share: to form a large one costs more than to measure it. */
export class Bench {
  readonly roots: number
  readonly watch = new Watch()
  #mesh: Simulation | undefined

  constructor(roots: number) {
    this.roots = roots
  }

  /** The mesh in peace: all who are left know all. */
  get simulation(): Simulation {
    this.#mesh ??= formMesh({ roots: this.roots, seed: this.roots, watch: [this.watch.family] })
    const simulation = this.#mesh
    // those that were lost in a measurement are made up for
    for (let missing = this.roots - simulation.roots().length; missing > 0; missing--) {
      simulation.startRoot(longId(this.roots + simulation.lives))
    }
    timeUntil(simulation, () => isWhole(simulation, simulation.roots().length), 5 * minute)
    simulation.clock.runUntil(simulation.now + 5_000)
    return simulation
  }
}

export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(2)} s`
}

/** How often something is repeated in one mesh: large ones give many observers each time. */
export function times(roots: number): number {
  return roots <= 100 ? 20 : 4
}

/** A root that is not the arbiter. */
export function someRoot(simulation: Simulation): SimulatedActor {
  const root = pick(
    simulation.rng,
    simulation.roots().filter(({ core, id }) => core.election.leadership === undefined && !isSeed(id)),
  )
  if (root === undefined) throw new Error('there is no root to choose')
  return root
}

function isSeed(id: string): boolean {
  return /^12D3KooW[012]x/.test(id)
}

export function distribution(values: readonly number[], p50: number, p99: number): Measured {
  const [middle, most] = [quantile(values, 0.5), quantile(values, 0.99)]
  return { text: `${seconds(middle)} / ${seconds(most)}`, met: middle <= p50 && most <= p99 }
}
