import { DNS_CACHE_MS } from '../../discovery/core/election/closed-seats.ts'
import { MAX_ELECTORS } from '../../discovery/core/state/quorum.ts'
import { profiles } from '../../discovery/records/profile.ts'
import type { ProfileName } from '../../discovery/records/profile.ts'
import { faults, ROLL_FAULTS, usualFaults } from './faults/all.ts'
import type { FaultName } from './faults/all.ts'
import { DRAWN_JOININGS } from './places.ts'
import type { Joining } from './places.ts'
import { between, pick, seeded, shuffled, wholeBetween } from './rng.ts'
import type { Rng } from './rng.ts'
import type { SimulationOptions } from './simulation-options.ts'

/** Random faults all the time (only what must hold at every step is checked), or faults that stop, and peace. */
export type Mode = 'safety' | 'liveness'

/** Whether the arbiter chooses its electors, or they are declared. */
export type Electorate = 'elastic' | 'quorum'

/** What a plan is made from; the rest follows from the seed. */
export interface PlanOptions {
  readonly seed: number
  readonly mode?: Mode | undefined
  readonly electorate?: Electorate | undefined
  readonly profile?: ProfileName | undefined
  /** How the machines find each other; the seed chooses when left out. Declared electors are always invited. */
  readonly joining?: Joining | undefined
  /** Roots at the beginning; 3 to 12 when left out. */
  readonly nodes?: number | undefined
  /** Kinds of faults; some of all when left out. */
  readonly faults?: readonly FaultName[] | undefined
  /** How long faults happen, in milliseconds; 10 of the profile's leases when left out. */
  readonly disturbed?: number | undefined
  /** Whether children are told from the start what their parents know, as warm ones are. */
  readonly warm?: boolean | undefined
  /** Whether the roots have different profiles. `profile` then sets the network and the length of faults. */
  readonly mixed?: boolean | undefined
  /** Whether about half of the roots have no port. */
  readonly relayed?: boolean | undefined
}

/** One thing that happens; `seed` is all that its choices depend on. */
export interface Happening {
  readonly at: number
  readonly what: 'root' | 'child' | FaultName
  readonly seed: number
  readonly lasts: number
}

/** One run: a mesh comes up, is disturbed, and is left in peace. */
export interface Plan {
  readonly seed: number
  readonly mode: Mode
  readonly electorate: Electorate
  readonly profile: ProfileName
  readonly disturbed: number
  /** The machines, their clocks and their way to join. */
  readonly world: Pick<SimulationOptions, 'joining' | 'listed' | 'dnsCacheMs' | 'skew'>
  /** Whether every root calls one singleton. */
  readonly isContended: boolean
  /** Names of the electors, or how many there are, of a declared electorate. */
  readonly quorum: readonly string[] | number | undefined
  /** What the plan was made from. */
  readonly given: PlanOptions
  /** In the order of time. */
  readonly happenings: readonly Happening[]
}

/** With more roots than this, one fault happens at a time. Overlapping partitions split a mesh into single roots. */
export const OVERLAP_UP_TO = 200

/** The most roots that are simulated in full detail. */
export const SMALL_MESH = 32
/** In the other ways, each root would dial all others. */
const LARGE_JOININGS: readonly Joining[] = ['invitation', 'host', 'list']

/** Makes the plan of a seed: the same one every time. */
export function makePlan(options: PlanOptions): Plan {
  const { seed, mode = 'liveness', electorate = 'elastic', profile = 'loopback' } = options
  const rng = seeded(seed ^ 0x5eed)
  // times follow the profile: what disturbs a mesh on one machine is nothing to one across the world
  const scale = profiles[profile].lease / profiles.loopback.lease
  const disturbed = options.disturbed ?? 15_000 * scale
  const happenings: Happening[] = []
  const add = (at: number, what: Happening['what'], lasts = 0): void => {
    happenings.push({ at, what, seed: Math.floor(rng() * 2 ** 32), lasts })
  }
  for (let roots = options.nodes ?? wholeBetween(rng, 3, 12); roots > 0; roots--) {
    // many at the same moment: the hardest start
    add(rng() < 0.5 ? 0 : between(rng, 0, 3_000) * scale, 'root')
  }
  const quorum = electorate === 'quorum' ? electorsAmong(happenings, rng) : undefined
  const children = Math.min(24, happenings.length * 1.5 * rng())
  for (let child = 0; child < children; child++) add(between(rng, 10, 4_000) * scale, 'child')
  const kinds = (options.faults ?? someKinds(rng)).filter(
    (kind) => typeof quorum !== 'number' || !newcomers.includes(kind),
  )
  const mayOverlap = (options.nodes ?? 0) <= OVERLAP_UP_TO
  let at = between(rng, 0, 2_000) * scale
  while (at < disturbed && kinds.length > 0) {
    const kind = pick(rng, kinds) ?? 'weather'
    const [low, high] = faults[kind].lasts
    const lasts = between(rng, low, high) * scale
    add(at, kind, lasts)
    at += between(rng, 50, 2_000) * scale + (mayOverlap ? 0 : lasts)
  }
  const skewed = rng() < 0.5
  for (let claims = wholeBetween(rng, 0, 40); claims > 0; claims--) {
    add(between(rng, 0, disturbed), 'claim', between(rng, ...faults.claim.lasts) * scale)
  }
  if (options.faults === undefined && options.joining === undefined && mayOverlap) {
    for (let more = wholeBetween(rng, 0, 8); more > 0; more--) {
      const kind = pick(rng, ROLL_FAULTS)!
      const [low, high] = faults[kind].lasts
      add(between(rng, 0, disturbed), kind, between(rng, low, high) * scale)
    }
  }
  happenings.sort((a, b) => a.at - b.at)
  const world = worldOf(options, rng, skewed, kinds.includes('diskLost'))
  const isContended = rng() < 0.7 && mayOverlap
  return { seed, mode, electorate, profile, disturbed, world, isContended, quorum, given: options, happenings }
}

function worldOf(options: PlanOptions, rng: Rng, skewed: boolean, losesDisks: boolean): Plan['world'] {
  const drawn = pick(rng, (options.nodes ?? 0) > SMALL_MESH ? LARGE_JOININGS : DRAWN_JOININGS)
  const joining = options.electorate === 'quorum' ? 'invitation' : (options.joining ?? drawn)
  // Where all machines can lose their files, only their clocks keep the tokens rising.
  const mayForget = joining === 'dns' || (joining === 'list' && losesDisks)
  return {
    joining,
    listed: pick(rng, [2, 3, 3, 5, 7]),
    dnsCacheMs: pick(rng, [0, 5_000, DNS_CACHE_MS]),
    skew: skewed ? (mayForget ? 'slightly' : 'hours') : undefined,
  }
}

/** The plan with only some of its happenings, by their numbers. */
export function only(plan: Plan, kept: readonly number[]): Plan {
  const numbers = new Set(kept)
  return { ...plan, happenings: plan.happenings.filter((_, index) => numbers.has(index)) }
}

/** The id of a root that starts with a plan. */
export function rootId({ seed }: Happening): string {
  return `root${seed.toString(36)}`
}

/** The name that a root has when it starts with a plan. */
export function rootName(id: string): string {
  return `name of ${id}`
}

/** Faults that bring roots with names of their own. */
const newcomers: readonly FaultName[] = ['newRoot', 'joinStorm', 'seedsLost']

/**
 * Some of the roots, or a size. Of a declared size more than half of all roots are needed: two groups that never met
 * would else be two electorates, which is what a size cannot prevent.
 */
function electorsAmong(roots: readonly Happening[], rng: Rng): readonly string[] | number {
  if (rng() < 0.3) return Math.min(MAX_ELECTORS, roots.length)
  if (rng() < 0.15) return Math.min(MAX_ELECTORS, wholeBetween(rng, Math.floor(roots.length / 2) + 1, roots.length))
  const size = Math.min(roots.length, pick(rng, [1, 3, 3, 4, 5, 5]) ?? 3)
  return shuffled(rng, roots)
    .slice(0, size)
    .map((root) => rootName(rootId(root)))
}

function someKinds(rng: Rng): readonly FaultName[] {
  return shuffled(rng, usualFaults).slice(0, wholeBetween(rng, 1, rng() < 0.5 ? 4 : usualFaults.length))
}
