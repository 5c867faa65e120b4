// The laws that trees of runs keep under any faults. Each is a function that yields its breaches.
import { isDeepStrictEqual } from 'node:util'
import type { RunState } from '../../../index.ts'
import type { JobEvent } from './fixtures/limited-jobs.ts'
import { AT_ONCE, type Plan, type StepEvent } from './fixtures/tree.ts'
import { beyondRates, beyondSlots, duringPause, outOfTurn, type PauseMark, type SplitMark } from './job-laws.ts'
import { FAILED, resultOf } from './tree-plans.ts'

/**
 * From `suspect` until `trusted`, a replica may be dead or frozen. Its steps can then act after their blocks have ended.
 * From `unhealthy` until `healthy`, it may lose its unfinished steps, which then begin again.
 */
export type Mark = 'suspect' | 'trusted' | 'unhealthy' | 'healthy' | PauseMark | SplitMark

/** What the witness records, outside the store. `at` is by `Date.now()`. */
export type TreeEvent = (StepEvent | JobEvent | { readonly type: Mark }) & {
  readonly replica: string
  readonly at: number
}

export interface Root {
  readonly key: string
  readonly tenant: string
  readonly plan: Plan
  /** Whether its result depends on timing. */
  readonly hasRace: boolean
}

/** How one `result()` and one `watch()` of a root have ended. */
export interface Answer {
  readonly key: string
  readonly result: PromiseSettledResult<unknown>
  readonly watch: PromiseSettledResult<RunState | undefined>
}

export interface History {
  readonly events: readonly TreeEvent[]
  readonly roots: readonly Root[]
  readonly answers: readonly Answer[]
  /** By key, as stored at the end. */
  readonly runs: ReadonlyMap<string, RunState>
  /** By step id, how many of its entity calls have committed. */
  readonly tallies: ReadonlyMap<string, number>
  /** The runs whose outcome does not fit the order of their requests. */
  readonly misordered?: readonly object[] | undefined
}

const LAWS = {
  *'every run ends'({ runs }) {
    for (const [key, state] of runs) if (state.endedAt === undefined) yield { key, state }
  },

  *'results equal those without faults'({ roots, runs }) {
    for (const { key, plan, hasRace } of roots) {
      const { status, result, error } = runs.get(key)!
      const expected = resultOf(plan)
      if (!hasRace && !isDeepStrictEqual(status === 'failed' ? FAILED : result, expected))
        yield { key, expected, result, error: String(error) }
    }
  },

  *'a fault uses no attempt and runs no catch'({ events }) {
    yield* events.filter((event) => 'unplannedError' in event)
  },

  *'a finished step never begins again'({ events }) {
    const finishes = new Map<string, TreeEvent>()
    /** By run, the success that must be stored before any other step begins. */
    const held = new Map<string, TreeEvent & StepEvent>()
    for (const event of events) {
      if (event.type === 'finished' && event.mayBeHeld) held.set(event.key, event)
      else if (event.type === 'finished') finishes.set(stepOf(event), event)
      if (event.type !== 'begin') continue
      if (finishes.has(stepOf(event))) yield [finishes.get(stepOf(event)), event]
      const last = held.get(event.key)
      if (last !== undefined && last.place !== event.place) finishes.set(stepOf(last), last)
    }
  },

  *'no step of a healthy replica begins twice'({ events }) {
    const unhealthy = new Set<string>()
    /** By step, the attempt that must be its last. */
    const kept = new Map<string, TreeEvent>()
    for (const event of events) {
      if (event.type === 'healthy') unhealthy.delete(event.replica)
      if (event.type === 'unhealthy') {
        unhealthy.add(event.replica)
        for (const [step, { replica }] of kept) if (replica === event.replica) kept.delete(step)
      }
      if (event.type === 'fail' || event.type === 'job fails') kept.delete(stepOf(event))
      if (event.type !== 'begin' && event.type !== 'job begins') continue
      if (kept.has(stepOf(event))) yield [kept.get(stepOf(event)), event]
      if (!unhealthy.has(event.replica)) kept.set(stepOf(event), event)
    }
  },

  *"a step's entity call commits once"({ events, tallies }) {
    for (const [id, count] of tallies) if (count !== 1) yield { id, count }
    const ids = new Map<string, string>()
    for (const event of events) {
      if (event.type !== 'called') continue
      // An attempt with another id would have added to another tally.
      if (!tallies.has(event.id) || (ids.get(stepOf(event)) ?? event.id) !== event.id) yield event
      ids.set(stepOf(event), event.id)
    }
  },

  *"result() and watch() end only with the run's outcome"({ answers, runs }) {
    for (const { key, result, watch } of answers) {
      const run = runs.get(key)!
      const answered = result.status === 'fulfilled' ? result.value : String(result.reason)
      if (!isDeepStrictEqual(answered, run.status === 'done' ? run.result : String(run.error))) yield { key, answered }
      const watched = watch.status === 'fulfilled' ? watch.value?.status : String(watch.reason)
      if (watched !== run.status) yield { key, watched }
    }
  },

  *'no child outlives its nursery'({ events, runs }) {
    // An ancestor cleans up only after its nurseries have ended.
    const cleaning = new Set<string>()
    for (const [event, suspects] of withSuspects(events)) {
      if (!('attempt' in event) || suspects.has(event.replica)) continue
      if (ancestorsOf(event.key).some((ancestor) => cleaning.has(ancestor))) yield event
      if (event.isCleanUp) cleaning.add(event.key)
    }
    for (const [key, { endedAt }] of runs)
      if (ancestorsOf(key).some((ancestor) => runs.get(ancestor)!.endedAt! < endedAt!)) yield { key }
  },

  *'no step runs beside or after its clean-up'({ events }) {
    const cleaning = new Set<string>()
    for (const [event, suspects] of withSuspects(events)) {
      if (!('attempt' in event) || suspects.has(event.replica)) continue
      if (event.isCleanUp) cleaning.add(event.key)
      else if (cleaning.has(event.key)) yield event
    }
  },

  *'a tenant stays within its limit'({ events }) {
    let running: (TreeEvent & StepEvent)[] = []
    for (const [event, suspects] of withSuspects(events)) {
      running = running.filter(({ replica }) => !suspects.has(replica))
      if (event.type === 'end')
        running = running.filter((one) => stepOf(one) !== stepOf(event) || one.replica !== event.replica)
      if (event.type !== 'begin' || suspects.has(event.replica)) continue
      running.push(event)
      const ofTenant = running.filter(({ tenant }) => tenant === event.tenant)
      if (new Set(ofTenant.map(({ key, replica }) => `${key} ${replica}`)).size > AT_ONCE) yield ofTenant
    }
  },

  'jobs keep to atOnce, total and perReplica': ({ events }) => beyondSlots(withSuspects(events)),
  'jobs and their retries keep to perSecond and perMinute': ({ events }) => beyondRates(events),
  'no job of a paused tenant begins': ({ events }) => duringPause(events),
  'tenants take turns': ({ events }) => outOfTurn(events),
  "a run's requests apply in the order in which they returned": ({ misordered = [] }) => misordered,

  *'a run that has begun cleans up'({ events }) {
    const attempts = events.filter((event) => 'attempt' in event)
    for (const [key, ofRun] of Map.groupBy(attempts, (event) => event.key))
      if (!ofRun.some(({ type, isCleanUp }) => type === 'end' && isCleanUp)) yield { key }
  },
} satisfies Record<string, (history: History) => Iterable<object>>

type Law = keyof typeof LAWS
/** Has only the laws that are broken. */
export type Breaches = Partial<Record<Law, object[]>>

export function breachesOf(history: History): Breaches {
  const all = Object.entries(LAWS).map(([law, find]) => [law, [...find(history)]] as const)
  return Object.fromEntries(all.filter(([, breaches]) => breaches.length > 0))
}

/** Yields each event with the replicas that are suspect at its time. */
function* withSuspects(events: readonly TreeEvent[]): Generator<[TreeEvent, ReadonlySet<string>]> {
  const suspects = new Set<string>()
  for (const event of events) {
    if (event.type === 'suspect') suspects.add(event.replica)
    if (event.type === 'trusted') suspects.delete(event.replica)
    yield [event, suspects]
  }
}

function stepOf(event: StepEvent | JobEvent): string {
  return `${event.key} ${'place' in event ? event.place : event.workflow}`
}

function ancestorsOf(key: string): string[] {
  return Array.from(key.matchAll(/\/tree::/g), ({ index }) => key.slice(0, index))
}
