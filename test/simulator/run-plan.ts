import { DNS_CACHE_MS } from '../../discovery/core/election/closed-seats.ts'
import { sameDigest } from '../../discovery/core/registry/fact.ts'
import type { SimulatedActor } from './actor.ts'
import { Contenders } from './contenders.ts'
import { faults } from './faults/all.ts'
import { Broken } from './laws/law.ts'
import type { LawFamily } from './laws/law.ts'
import { rootId, rootName, SMALL_MESH } from './plan.ts'
import type { Happening, Plan } from './plan.ts'
import { hasLostMajority, reset, restartElectors } from './recovery.ts'
import { pick, seeded } from './rng.ts'
import type { Rng } from './rng.ts'
import { Simulation } from './simulation.ts'
import type { CoreUnderTest } from './simulation-options.ts'

/** What came of a run. */
export interface Outcome {
  readonly hash: string
  /** The law that was broken, the first one if there are several. */
  readonly law: string | undefined
  /** Breaches of the laws, in words; none is what one hopes for. */
  readonly breaches: readonly string[]
  /** The end of the trace, when it was asked for. */
  readonly lines: readonly string[]
  readonly elections: number
  /** Whether the mesh needed `greenroom arbiter --reset`. */
  readonly wasReset: boolean
  readonly actors: number
  readonly events: number
}

/** How a run is watched. */
export interface RunOptions {
  /** How many of the last lines of the trace to keep. */
  readonly keepTrace?: number
  readonly laws?: readonly LawFamily[]
  readonly core?: CoreUnderTest
  /** Called often, with the simulated milliseconds that have passed and those of the whole run. */
  readonly onProgress?: (now: number, end: number) => void
}

/** Leases that a mesh gets to heal: longer than the slowest retry, that of a root which was declared dead. */
const healingLeases = 20
/** The first of those, in which machines are started again. */
const restartLeases = 8
/** Leases of peace in which nobody may be elected any more. */
const peacefulLeases = 10
/** Batches in which those who are there hear of what happens in peace, and in which, after a sync, newcomers do. */
const soonBatches = 10
const newsBatches = 24
const seedsEach = 3
const ORDERLY = new Set<Happening['what']>(['root', 'child', 'claim', 'sibling', 'newRoot', 'joinStorm', 'rollOut'])
/** Simulated milliseconds between two reports of progress. */
const progressStep = 5
/** Breaches that are told of one law. */
const told = 6

/** Runs a plan from start to peace and holds it to the laws. */
export function runPlan(plan: Plan, { onProgress, ...options }: RunOptions = {}): Outcome {
  const { seed, quorum, profile, world, mode, given } = plan
  const simulation = new Simulation({
    seed,
    quorum,
    profile,
    ...world,
    // A list of a plan that was shrunk must not name machines that never start.
    listed: Math.min(world.listed ?? 3, plan.happenings.filter(({ what }) => what === 'root').length),
    warm: given.warm,
    mixed: given.mixed,
    isRelayed: (name) => given.relayed === true && name.codePointAt(name.length - 1)! % 2 === 0,
    // A large mesh joins through seeds, as a cluster does. In a shared rendezvous, each root would dial all others.
    ...((given.nodes ?? 0) > SMALL_MESH ? { seeds: seedsEach, wire: false } : {}),
    ...options,
  })
  const peace = timesOfPeace(simulation)
  const end = plan.disturbed + (mode === 'liveness' ? Object.values(peace).reduce((sum, ms) => sum + ms) : 0)
  const breaches: string[] = []
  const contenders = plan.isContended ? new Contenders(simulation) : undefined
  let broken: string | undefined
  let wasReset = false
  try {
    schedule(simulation, plan)
    wait(plan.disturbed)
    if (mode === 'liveness') liveOn()
  } catch (error) {
    note(
      error instanceof Broken ? error.law : 'the core throws nothing',
      String(error instanceof Error ? (error.stack ?? error) : error),
    )
  }
  const { trace, elections, clock } = simulation
  return {
    hash: trace.hash,
    law: broken,
    breaches,
    lines: trace.lines,
    elections,
    wasReset,
    actors: simulation.running().length,
    events: clock.events,
  }

  function wait(ms: number): void {
    const until = simulation.now + ms
    do {
      simulation.clock.runUntil(Math.min(until, simulation.now + progressStep))
      onProgress?.(simulation.now, end)
    } while (simulation.now < until)
  }

  function liveOn(): void {
    recover()
    if (broken !== undefined) return
    inPeace()
    if (broken !== undefined) return
    const audience = simulation.running()
    makeNews(simulation, seeded(seed ^ 0x4e45))
    wait(peace.gossip)
    // below one that has just crashed all end, level by level
    const stays = (actor: SimulatedActor | undefined): boolean =>
      actor?.running === true && (actor.parent === undefined || stays(simulation.get(actor.parent)))
    const [first, ...others] = audience.filter(stays)
    for (const { id, core } of others) {
      if (first === undefined || sameDigest(core.registry.digest, first.core.registry.digest)) continue
      note(`in peace news is everywhere within ${soonBatches} batches`, `${id} knows other news than ${first.id}`)
    }
    wait(peace.sync)
    inPeace()
    if (broken !== undefined) return
    faults.brokenLinks.fault(simulation, seeded(seed), 0)
    wait(peace.noticing)
    const { elections } = simulation
    wait(peace.calm)
    inPeace()
    const further = simulation.elections - elections
    if (further > 0) note('in peace nobody is elected again', `${further} further terms within 10 leases`)
  }

  /** Waits for the mesh to heal. Roots that were still stopping when the faults ended are started too. */
  function recover(): void {
    const { lease } = simulation.profile
    for (let leases = 0; leases < restartLeases; leases++) {
      restartElectors(simulation)
      wait(lease)
    }
    // A root changes its record once the name can no longer be late in listing it, so peace begins only then.
    if (world.joining === 'alias') wait(2 * DNS_CACHE_MS + 2 * simulation.profile.lostRetry)
    if (world.joining === 'dns' || hasLostMajority(simulation)) awaitFounding()
    wait(peace.healing - restartLeases * lease)
    if (contenders?.workers.length === 0) note('in peace the singleton runs', 'nobody works')
    contenders?.close()
    wait(peace.releasing)
  }

  function awaitFounding(): void {
    const { lease } = simulation.profile
    const hasArbiter = (): boolean => simulation.roots().some((root) => simulation.isArbiter(root))
    const until = simulation.now + 2 * DNS_CACHE_MS + healingLeases * lease
    while (!hasArbiter() && simulation.now < until) wait(lease)
    wasReset = !hasArbiter() && hasLostMajority(simulation) && mayNeedReset(plan, simulation)
    if (wasReset) reset(simulation)
    // The roll grows as the name comes to list the pods.
    wait(world.joining === 'dns' ? simulation.dnsCacheMs : 0)
  }

  function inPeace(): void {
    const component = simulation.running()
    for (const law of simulation.laws) {
      let count = 0
      for (const breach of law.settled?.(component) ?? []) {
        if (count++ < told) note(law.title, breach)
      }
    }
  }

  function note(law: string, breach: string): void {
    broken ??= law
    breaches.push(breach)
  }
}

/**
 * Whether a seat can be lost for good without anybody's knowing: with a pod, or with the files of a host that `join` does not
 * name. Pods that stop in order on a sound network never are.
 */
function mayNeedReset({ happenings }: Plan, { places, quorum }: Simulation): boolean {
  if (places.joining === 'dns') return happenings.some(({ what }) => !ORDERLY.has(what))
  return quorum === undefined && places.join.length < 3 && happenings.some(({ what }) => what === 'diskLost')
}

/** The milliseconds of each phase that follows the faults, in their order. */
function timesOfPeace({
  profile,
  network,
}: Simulation): Record<'healing' | 'releasing' | 'gossip' | 'sync' | 'noticing' | 'calm', number> {
  const { lease, batch, sync } = profile
  return {
    healing: healingLeases * lease,
    releasing: lease,
    gossip: soonBatches * batch + 4 * network.farthest,
    sync: newsBatches * batch + 1.25 * sync,
    // an end may take longer than a lease to notice
    noticing: 3 * lease,
    calm: peacefulLeases * lease,
  }
}

/** What happens every day: actors start and end, and change what they say. */
function makeNews(simulation: Simulation, rng: Rng): void {
  for (const what of ['newChild', 'edits', 'crashChild', 'newChild'] as const) {
    faults[what].fault(simulation, rng, 0)
  }
}

function schedule(simulation: Simulation, plan: Plan): void {
  const ends = new Set<() => void>()
  for (const happening of plan.happenings) {
    simulation.clock.at(happening.at, () => {
      const end = happen(simulation, happening)
      if (end === undefined) return
      ends.add(end)
      simulation.clock.after(happening.lasts, () => {
        if (ends.delete(end)) end()
      })
    })
  }
  if (plan.mode === 'safety') return
  simulation.clock.at(plan.disturbed, () => {
    for (const end of ends) end()
    ends.clear()
  })
}

function happen(simulation: Simulation, happening: Happening): (() => void) | undefined {
  const { what, seed, lasts } = happening
  const rng = seeded(seed)
  if (what === 'root') {
    const id = rootId(happening)
    simulation.startRoot(id, { name: rootName(id) })
    return undefined
  }
  if (what !== 'child') return faults[what].fault(simulation, rng, lasts)
  const parent = pick(rng, simulation.running())
  if (parent !== undefined && !parent.core.leaving) simulation.startChild(`${parent.id}.${seed.toString(36)}`, parent)
  return undefined
}
