// Services that share a singleton, and what happens to them. All of it is pure.
import { pick, type Rng, seeded, shuffled, wholeBetween } from '../../../../simulator/rng.ts'

const MODES = ['default', 'replicas', 'electors'] as const
/** Shorter than the wait of a root that starts alone. */
const BRIEF_MS = 3_000
/** Longer than that wait. */
const LONG_MS = 16_000
/** In this time, each side of a partition declares the other dead. */
const PARTITION_MS = 25_000

export type Mode = (typeof MODES)[number]

export interface Site {
  readonly name: string
  readonly hasPort: boolean
  /** Whether its programs use `joinMesh`, and not `run`. */
  readonly isEmbedded: boolean
  /** How long its work goes on after a cancel or an error. */
  readonly cleanUpMs: number
}

/** Each step begins and ends with a service on every site. `ms` is how long its fault lasts. */
export type Step =
  | { readonly type: 'throw in the work' | 'stop the holder' | 'kill the holder' }
  | { readonly type: 'restart the hub'; readonly signal: 'SIGTERM' | 'SIGKILL' }
  /** `side` counts the holder and those that stay with it. */
  | { readonly type: 'partition'; readonly side: number; readonly packets: 'dropped' | 'rejected'; readonly ms: number }
  | { readonly type: 'refuse a newcomer' | 'refuse a job'; readonly ms: number }
  | { readonly type: 'mislead a newcomer'; readonly name: 'empty' | 'stale'; readonly ms: number }

export interface Scenario {
  readonly mode: Mode
  /** Either all have a port, or only the first, which is then the *hub*. */
  readonly sites: readonly Site[]
  readonly steps: readonly Step[]
}

/** Draws three to five sites, and each kind of step in any order. Three consecutive seeds have all modes. */
export function drawScenario(seed: number): Scenario {
  const random = seeded(seed)
  const mode = MODES[seed % MODES.length]!
  const hasHub = random() < 0.4
  const embeddedShare = pick(random, [0.5, 1])!
  const sites = Array.from({ length: wholeBetween(random, 3, 5) }, (_, index) => ({
    name: `host${index + 1}`,
    hasPort: index === 0 || !hasHub,
    isEmbedded: random() < embeddedShare,
    cleanUpMs: 100 * wholeBetween(random, 2, 5),
  }))
  const steps = drawSteps(random, mode, sites.length)
  if (hasHub) steps.push({ type: 'restart the hub', signal: pick(random, ['SIGTERM', 'SIGKILL'] as const)! })
  return { mode, sites, steps: shuffled(random, steps) }
}

function drawSteps(random: Rng, mode: Mode, sites: number): Step[] {
  const side = wholeBetween(random, 1, Math.floor(sites / 2))
  const packets = pick(random, ['dropped', 'rejected'] as const)!
  // By default, the warning of a holder at work may need the whole time.
  const ms = mode === 'default' ? PARTITION_MS : pick(random, [LONG_MS / 2, LONG_MS, PARTITION_MS])!
  const [jobMs, newcomerMs] = shuffled(random, [BRIEF_MS, LONG_MS])
  return [
    { type: 'throw in the work' },
    { type: 'stop the holder' },
    { type: 'kill the holder' },
    { type: 'partition', side, packets, ms },
    { type: 'refuse a job', ms: jobMs! },
    { type: 'refuse a newcomer', ms: newcomerMs! },
    { type: 'mislead a newcomer', name: pick(random, ['empty', 'stale'] as const)!, ms: LONG_MS },
  ]
}

/** Whether a step's fault lasts so long that a root may rightly take the others for gone. */
export function isLasting(step: Step): boolean {
  return 'ms' in step && step.ms > BRIEF_MS
}

export function describeStep({ type, ...details }: Step): string {
  const parts = Object.entries(details).map(([key, value]) => `${key} ${String(value)}`)
  return parts.length === 0 ? type : `${type} (${parts.join(', ')})`
}

export function describeScenario({ mode, sites }: Scenario): string {
  const lines = sites.map(
    ({ name, hasPort, isEmbedded, cleanUpMs }) =>
      `${name}: ${hasPort ? 'a' : 'no'} port, ${isEmbedded ? 'joinMesh' : 'run'}, cleans up for ${cleanUpMs} ms`,
  )
  return [`mode: ${mode}`, ...lines].join('\n')
}
