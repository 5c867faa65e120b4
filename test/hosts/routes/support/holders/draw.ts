// Services that share a singleton, a claim and the arbiter's work, and what happens to them. All of it is pure.
import { pick, type Rng, seeded, shuffled, wholeBetween } from '../../../../simulator/rng.ts'

const MODES = ['default', 'default', 'default', 'replicas', 'electors'] as const
const LAYOUTS = ['pods', 'relayed', 'hub'] as const
/** Shorter than the wait of a root that starts alone. */
const BRIEF_MS = 3_000
/** Longer than that wait, and than a claim's lease. */
const LONG_MS = 16_000
/** In this time, each side of a partition declares the other dead. */
export const PARTITION_MS = 25_000

type Mode = (typeof MODES)[number]

/**
 * - `pods`: every site has a port, and each program gets a new address and new files.
 * - `relayed`: three hosts have a port. The others can dial only the first, the *hub*, which relays for them.
 * - `hub`: only the hub has a port.
 */
type Layout = (typeof LAYOUTS)[number]

export interface Site {
  readonly name: string
  readonly hasPort: boolean
  /** Whether its programs use `joinMesh`, and not `run`. */
  readonly isEmbedded: boolean
  /** How long its work goes on after a cancel or an error. */
  readonly cleanUpMs: number
}

/** The site that runs the singleton, or the arbiter's work. It may be the same. */
export type Target = 'holder' | 'arbiter'
export type Signal = 'SIGTERM' | 'SIGKILL'

/** Each step begins and ends with a service on every site. `ms` is how long its fault lasts. */
export type Step =
  | { readonly type: 'throw in the work' }
  | { readonly type: 'stop' | 'kill'; readonly target: Target }
  | { readonly type: 'freeze'; readonly target: Target; readonly ms: number }
  | { readonly type: 'restart the hub'; readonly signal: Signal }
  /** The DNS name is empty for `ms` after the start. */
  | { readonly type: 'restart all'; readonly signal: Signal; readonly ms: number }
  /** `side` counts the target and those that stay with it. */
  | {
      readonly type: 'partition'
      readonly target: Target
      readonly side: number
      readonly packets: 'dropped' | 'rejected'
      readonly ms: number
    }
  | { readonly type: 'refuse a newcomer' | 'refuse a job'; readonly ms: number }
  | { readonly type: 'mislead a newcomer'; readonly name: 'empty' | 'stale'; readonly ms: number }
  /** Replaces each pod, and starts the new one first. A late name lists the old pods until all are replaced. */
  | { readonly type: 'surge'; readonly pace: 'in turn' | 'at once'; readonly name: 'right' | 'late' }
  /** The holder and most other pods are cut off and run on. The name lists new pods in their place. */
  | { readonly type: 'replace a lost node'; readonly ms: number }

export interface Scenario {
  readonly mode: Mode
  readonly layout: Layout
  readonly sites: readonly Site[]
  readonly steps: readonly Step[]
}

/** Draws three to five sites, and each kind of step in any order. Fifteen consecutive seeds have each mode in each layout. */
export function drawScenario(seed: number): Scenario {
  const random = seeded(seed)
  const mode = MODES[seed % MODES.length]!
  const layout = LAYOUTS[seed % LAYOUTS.length]!
  const sites = drawSites(random, layout)
  const steps = drawCommonSteps(random, sites.length)
  if (layout !== 'pods') steps.push({ type: 'restart the hub', signal: drawSignal(random) })
  // A declared elector has one name and one set of files, so it cannot run beside its successor.
  else if (mode !== 'electors') steps.push(...drawReplacements(random))
  return { mode, layout, sites, steps: shuffled(random, steps) }
}

function drawSites(random: Rng, layout: Layout): Site[] {
  const count = wholeBetween(random, layout === 'relayed' ? 4 : 3, 5)
  const ports = { pods: count, relayed: 3, hub: 1 }[layout]
  const embeddedShare = pick(random, [0.5, 1])!
  return Array.from({ length: count }, (_, index) => ({
    name: `host${index + 1}`,
    hasPort: index < ports,
    isEmbedded: random() < embeddedShare,
    cleanUpMs: 100 * wholeBetween(random, 2, 5),
  }))
}

function drawCommonSteps(random: Rng, sites: number): Step[] {
  const drawTargets = (): [Target, Target] => shuffled(random, ['holder', 'arbiter']) as [Target, Target]
  const drawSide = (): number => wholeBetween(random, 1, Math.floor(sites / 2))
  const [stopped, killed] = drawTargets()
  const [dropped, rejected] = drawTargets()
  const [droppedMs, rejectedMs] = shuffled(random, [PARTITION_MS, pick(random, [LONG_MS / 2, LONG_MS])!])
  const [jobMs, newcomerMs] = shuffled(random, [BRIEF_MS, LONG_MS])
  return [
    { type: 'throw in the work' },
    { type: 'stop', target: stopped },
    { type: 'kill', target: killed },
    { type: 'freeze', target: drawTargets()[0], ms: pick(random, [BRIEF_MS, LONG_MS / 2, LONG_MS])! },
    { type: 'restart all', signal: drawSignal(random), ms: pick(random, [0, LONG_MS / 2])! },
    { type: 'partition', target: dropped, side: drawSide(), packets: 'dropped', ms: droppedMs! },
    { type: 'partition', target: rejected, side: drawSide(), packets: 'rejected', ms: rejectedMs! },
    { type: 'refuse a job', ms: jobMs! },
    { type: 'refuse a newcomer', ms: newcomerMs! },
    { type: 'mislead a newcomer', name: pick(random, ['empty', 'stale'] as const)!, ms: LONG_MS },
  ]
}

function drawReplacements(random: Rng): Step[] {
  const [first, second] = shuffled(random, ['right', 'late'] as const)
  return [
    { type: 'surge', pace: 'in turn', name: first! },
    { type: 'surge', pace: 'at once', name: second! },
    { type: 'replace a lost node', ms: PARTITION_MS },
  ]
}

function drawSignal(random: Rng): Signal {
  return pick(random, ['SIGTERM', 'SIGKILL'] as const)!
}

export function describeStep({ type, ...details }: Step): string {
  const parts = Object.entries(details).map(([key, value]) => `${key} ${String(value)}`)
  return parts.length === 0 ? type : `${type} (${parts.join(', ')})`
}

export function describeScenario({ mode, layout, sites }: Scenario): string {
  const lines = sites.map(
    ({ name, hasPort, isEmbedded, cleanUpMs }) =>
      `${name}: ${hasPort ? 'a' : 'no'} port, ${isEmbedded ? 'joinMesh' : 'run'}, cleans up for ${cleanUpMs} ms`,
  )
  return [`mode: ${mode}, layout: ${layout}`, ...lines].join('\n')
}
