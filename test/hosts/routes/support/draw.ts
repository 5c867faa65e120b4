import { pick, type Rng, seeded, shuffled, wholeBetween } from '../../../simulator/rng.ts'
import {
  type Access,
  after,
  allHaveRoutes,
  areNeighbours,
  canDial,
  EMPTY,
  isOneMesh,
  type Layout,
  type Scenario,
  type SeedForm,
  type Site,
  type Step,
} from './layout.ts'

const OPEN: readonly Access[] = ['open', 'open', 'NAT with a forwarded port']
const CLOSED: readonly Access[] = [
  'no port',
  'no port',
  'dropping firewall',
  'rejecting firewall',
  'dropping NAT',
  'rejecting NAT',
]
const FORMS: readonly SeedForm[] = ['invitation', 'host:port', 'name', 'multiaddr']

/**
 * Draws five to eight sites, and then a restart, a cut and a heal in any order. The sites always stay one mesh. With
 * every third seed, some pair has no route after a round. With the others, every pair always has one.
 */
export function drawScenario(seed: number): Scenario {
  const random = seeded(seed)
  const count = wholeBetween(random, 5, 8)
  for (;;) {
    const scenario = tryToDraw(random, count)
    if (scenario === undefined) continue
    const layouts = layoutsOf(scenario.rounds.flat())
    const afterRounds = scenario.rounds.map((_, i) => layoutsOf(scenario.rounds.slice(0, i + 1).flat()).at(-1)!)
    const isWanted = seed % 3 === 0 ? !afterRounds.every(allHaveRoutes) : layouts.every(allHaveRoutes)
    if (isWanted && layouts.every(isOneMesh)) return scenario
  }
}

/** The layout after each step. */
export function layoutsOf(steps: readonly Step[]): Layout[] {
  return steps.map((_, index) => steps.slice(0, index + 1).reduce(after, EMPTY))
}

/** Returns undefined if a step is not possible, such as the start of a site that can dial no other. */
function tryToDraw(random: Rng, count: number): Scenario | undefined {
  const sites = Array.from({ length: count }, (_, index) => drawSite(random, index))
  const rounds: Step[][] = [[]]
  let layout = EMPTY
  const add = (step: Step | undefined): boolean => {
    if (step === undefined) return false
    rounds.at(-1)!.push(step)
    layout = after(layout, step)
    return true
  }
  const changes = {
    restart: (): boolean => {
      const site = pick(random, sites)!
      return add({ type: pick(random, ['kill', 'stop'] as const)!, site }) && add(drawStart(random, layout, site))
    },
    cut: (): boolean => add(drawCut(random, layout)),
    heal: (): boolean => layout.broken.length > 0 && add({ type: 'heal', link: pick(random, layout.broken)! }),
  }
  for (let cuts = wholeBetween(random, 0, count - 2); cuts > 0; cuts--) add(drawCut(random, { ...layout, sites }))
  if (!sites.every((site) => add(drawStart(random, layout, site)))) return undefined
  for (const change of shuffled(random, Object.values(changes))) {
    rounds.push([])
    if (!change()) return undefined
  }
  return { sites, rounds }
}

function drawSite(random: Rng, index: number): Site {
  const access = pick(random, index === 0 || random() < 0.35 ? OPEN : CLOSED)!
  return { name: `host${index + 1}`, access, hasUp: access !== 'no port' && random() < 0.35 }
}

function drawStart(random: Rng, layout: Layout, site: Site): Step | undefined {
  if (layout.sites.length === 0) return { type: 'start', site }
  const dialable = layout.sites.filter((other) => canDial(layout, site, other))
  if (dialable.length === 0) return undefined
  // `greenroom up` joins only by invitation.
  const form = site.hasUp ? 'invitation' : pick(random, FORMS)!
  return { type: 'start', site, seed: { site: pick(random, dialable)!, form } }
}

function drawCut(random: Rng, layout: Layout): Step | undefined {
  const pairs = layout.sites.flatMap((a, index) => layout.sites.slice(index + 1).map((b) => [a, b] as const))
  const ends = pick(
    random,
    pairs.filter(([a, b]) => areNeighbours(layout, a, b)),
  )
  return ends && { type: 'cut', link: { ends, packets: random() < 0.5 ? 'dropped' : 'rejected' } }
}
