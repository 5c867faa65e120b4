import type { SimulatedActor } from './actor.ts'
import { Contenders } from './contenders.ts'
import { disturb } from './faults/network-faults.ts'
import { Broken } from './laws/law.ts'
import { cut } from './network.ts'
import { between } from './rng.ts'
import type { RootStart, SimulationOptions } from './simulation-options.ts'
import { Simulation } from './simulation.ts'

/** A scripted run in the profile `lan`, in which every root calls one singleton. A broken law throws. */
export class Scene {
  readonly simulation: Simulation
  readonly contenders: Contenders

  /** Starts so many roots, and waits until one of them works and the roll is complete. */
  constructor(roots: number, options: SimulationOptions) {
    this.simulation = new Simulation({ profile: 'lan', traced: false, ...options })
    this.contenders = new Contenders(this.simulation)
    this.start(roots)
    this.until(() => this.contenders.workers.length > 0)
    // At first a name may only be late in listing the others.
    if (options.joining === 'alias') this.until(() => this.arbiter.core.election.roll?.isNamed === false)
    this.wait(between(this.simulation.rng, 10_000, 12_000))
    this.contenders.takeLongestPause()
  }

  get arbiter(): SimulatedActor {
    return found('an arbiter', this.arbiters[0])
  }

  get arbiters(): SimulatedActor[] {
    return this.simulation.roots().filter((root) => this.simulation.isArbiter(root))
  }

  get holder(): SimulatedActor {
    return found('a holder', this.contenders.workers[0])
  }

  /** The running roots but these. */
  others(...roots: readonly SimulatedActor[]): SimulatedActor[] {
    return this.simulation.roots().filter((root) => !roots.includes(root))
  }

  start(count: number, start?: RootStart): SimulatedActor[] {
    return Array.from({ length: count }, () => this.simulation.startRoot(`r${this.simulation.lives}`, start))
  }

  /** Kills a root, and starts another on its machine. */
  restart(root: SimulatedActor, { losesFiles = false } = {}): SimulatedActor {
    this.simulation.crash(root)
    if (losesFiles) this.simulation.disks.wipe(root.place)
    return this.start(1, { place: root.place })[0]!
  }

  /** Cuts these roots' machines off from all others, also from later ones. Returns the function that ends this. */
  isolate(roots: readonly SimulatedActor[], { rejects = false } = {}): () => void {
    const side = new Set<unknown>(roots.map(({ place }) => place))
    const crosses = (from: unknown, to: unknown): boolean => side.has(from) !== side.has(to)
    const weather = (from: unknown, to: unknown) => (crosses(from, to) ? cut : undefined)
    const mend = disturb(this.simulation, { weather, refuses: (from, to) => rejects && crosses(from, to) })
    const links = rejects ? roots.flatMap((root) => [...root.links.values()]) : []
    for (const link of links) if (crosses(link.a.place, link.b.place)) this.simulation.breakLink(link)
    return mend
  }

  /** Lets the holder give up the name until this root has it. */
  passNameTo(root: SimulatedActor): void {
    while (this.holder !== root) {
      this.simulation.give(this.holder, { type: 'unclaim', ids: [...this.holder.core.claims.own.keys()] })
      this.wait(500)
    }
    this.contenders.takeLongestPause()
  }

  wait(ms: number): void {
    this.simulation.clock.runUntil(this.simulation.now + ms)
  }

  /** Returns the milliseconds until something holds. @throws Broken after two minutes */
  until(holds: () => boolean, everyMs = 10): number {
    const from = this.simulation.now
    while (!holds()) {
      if (this.simulation.now > from + 120_000) throw new Broken('a scene goes on', `never: ${holds.toString()}`)
      this.wait(everyMs)
    }
    return this.simulation.now - from
  }
}

function found(what: string, root: SimulatedActor | undefined): SimulatedActor {
  if (root === undefined) throw new Broken('a scene goes on', `it needs ${what}`)
  return root
}
