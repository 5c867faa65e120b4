// Finds the breaches of the limits in fixtures/limited-jobs.ts, from the witness alone.
import type { WorkflowLimits } from '../../../index.ts'
import { JOB_LIMITS, type JobEvent } from './fixtures/limited-jobs.ts'

export const PAUSED_TENANT = 'paused'
/** The names of the tenants whose last change was a pause begin with this. */
export const LEFT_PAUSED = 'left paused '
export const TURN_TENANTS = 30
/** A busy machine can stall a replica between the count of a step and its first line. */
const STALL_MS = 100
/** A quiet dispatcher stores this many grants ahead, and sends those without another write. */
const UNSTORED_TURNS = 4
/** The dispatcher can change when a replica stops, and again when its successor joins. In a split, each side takes it once. */
const TAKEOVERS_PER_CHANGE = 2
/** In a split, the other side may take over once more after each such term. */
const DISPUTED_TERM_MS = 30_000

export type PauseMark = 'paused' | 'resumed'
export type SplitMark = 'split' | 'healed'

interface Witnessed {
  readonly type: string
  readonly replica: string
  readonly at: number
}
type Attempt = Witnessed & JobEvent

/** The steps of a replica that may be dead or frozen count only for its own limit. */
export function* beyondSlots(events: Iterable<[Witnessed, suspects: ReadonlySet<string>]>): Generator<object> {
  const { atOnce, total, perReplica } = JOB_LIMITS.slotJob
  let running: Attempt[] = []
  for (const [event, suspects] of events) {
    if (!isOfJob(event) || event.workflow !== 'slotJob') continue
    if (event.type === 'job ends')
      running = running.filter((one) => one.key !== event.key || one.replica !== event.replica)
    if (event.type !== 'job begins') continue
    running.push(event)
    const trusted = running.filter(({ replica }) => !suspects.has(replica))
    if (trusted.length > total.atOnce) yield { total: trusted }
    if (trusted.filter(({ tenant }) => tenant === event.tenant).length > atOnce) yield { atOnce: trusted }
    if (running.filter(({ replica }) => replica === event.replica).length > perReplica)
      yield { perReplica: [...running] }
  }
}

/** Every attempt counts, whatever has happened to its replica. */
export function* beyondRates(events: readonly Witnessed[]): Generator<object> {
  const begins = events.filter(isOfJob).filter(({ type }) => type === 'job begins')
  for (const [name, ofAll] of Map.groupBy(begins, ({ workflow }) => workflow)) {
    const limits: WorkflowLimits = JOB_LIMITS[name]
    yield* burstsIn(ofAll, limits.total!)
    for (const ofTenant of Map.groupBy(ofAll, ({ tenant }) => tenant).values()) yield* burstsIn(ofTenant, limits)
  }
}

export function* duringPause(events: readonly Witnessed[]): Generator<object> {
  let isPaused = false
  for (const event of events) {
    if (event.type === 'paused' || event.type === 'resumed') isPaused = event.type === 'paused'
    if (isPaused && isOfJob(event) && event.type === 'job begins' && event.tenant === PAUSED_TENANT) yield event
    if (isOfJob(event) && event.tenant.startsWith(LEFT_PAUSED)) yield event
  }
}

/**
 * A takeover begins a round in another order. So a tenant may be one round ahead of most others, but not two. A takeover
 * also repeats the last turns, which its predecessor has not stored. Those repeats do not count.
 */
export function* outOfTurn(events: readonly Witnessed[]): Generator<object> {
  const served = new Map<string, Set<string>>()
  const turns: string[] = []
  /** By tenant, since the last change of replicas. */
  let repeats: Map<string, number> | undefined
  let splitAt: number | undefined
  for (const event of events) {
    if (event.type === 'split') splitAt = event.at
    if (event.type === 'healed') splitAt = undefined
    if (['unhealthy', 'split', 'healed'].includes(event.type)) repeats = new Map()
    if (!isOfJob(event) || event.workflow !== 'turnJob' || event.type !== 'job begins') continue
    const { tenant, key } = event
    const isRepeat = turns.slice(-UNSTORED_TURNS).includes(tenant)
    turns.push(tenant)
    if (isRepeat && repeats !== undefined) {
      repeats.set(tenant, (repeats.get(tenant) ?? 0) + 1)
      const terms = Math.floor((event.at - (splitAt ?? event.at)) / DISPUTED_TERM_MS)
      if (repeats.get(tenant)! <= TAKEOVERS_PER_CHANGE + terms) continue
    }
    const { size } = served.set(tenant, new Set(served.get(tenant)).add(key)).get(tenant)!
    const close = [...served.values()].filter((keys) => keys.size >= size - 2).length
    if (size > 2 && close < TURN_TENANTS / 2) yield { tenant, turns: size, close }
  }
}

function* burstsIn(begins: readonly Attempt[], { perSecond, perMinute }: WorkflowLimits): Generator<Attempt[]> {
  const [most, ms] = perSecond === undefined ? [perMinute ?? Infinity, 60_000] : [perSecond, 1_000]
  for (const [index, { at }] of begins.slice(most).entries())
    if (at - begins[index]!.at < ms - STALL_MS) yield begins.slice(index, index + most + 1)
}

function isOfJob(event: Witnessed): event is Attempt {
  return 'workflow' in event
}
