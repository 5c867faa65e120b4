import { truncate } from '../node/actor/safe-text.ts'
import * as v from '../node/input/shapes.ts'
import type { EntityStats } from './entity-stats.ts'

/** The longest key fits. Longer errors are cut. */
const MAX_TEXT = 1_024
/** At least what this build sends of kinds, fields, hot keys, schedules, failures or warnings. */
const MAX_ENTRIES = 256

const text = v.map(v.string, (given) => truncate(given, MAX_TEXT))

const FAILURE = v.object({
  key: text,
  name: v.nullish(text),
  function: v.lenient(text),
  attempts: v.count,
  isParked: v.boolean,
  error: text,
})

const SCHEDULE = v.object({
  name: text,
  cron: text,
  timeZone: text,
  key: text,
  next: v.count,
  overlap: text,
  skipped: v.count,
  overlaps: v.count,
})

const FIELD = v.object({ name: text, type: v.oneOf('string', 'number', 'boolean', 'date', 'mixed') })

const QUEUE = v.object({
  depth: v.lenient(v.count),
  oldestMs: v.lenient(v.count),
  pauses: v.lenient(v.object({ isAll: v.boolean, tenantCount: v.count, tenants: readable(text) })),
})

const RUNS = v.object({
  running: v.count,
  done: v.count,
  failed: v.count,
  cancelled: v.count,
  stuck: v.count,
  problems: readable(v.object({ key: text, error: text })),
  queue: v.lenient(QUEUE),
})

const ENTITIES = readable(
  v.object({
    kind: text,
    stateVersion: v.count,
    fields: v.optional(readable(FIELD)),
    store: text,
    storeProblem: v.lenient(text),
    storeWarnings: v.optional(readable(text)),
    standby: v.lenient(v.oneOf('synchronous', 'asynchronous', 'none')),
    active: v.count,
    heldKeys: readable(v.object({ key: text, function: text, heldMs: v.count })),
    succeeded: v.count,
    failed: v.count,
    repeated: v.count,
    timersFired: v.count,
    timersFailed: v.count,
    timersRefused: v.count,
    runningTimers: v.count,
    waitingTimers: v.count,
    timerDelayMs: v.between(0, Number.MAX_SAFE_INTEGER),
    schedules: readable(SCHEDULE),
    parkedTimers: v.count,
    failingTimers: v.count,
    failures: readable(v.map(FAILURE, (one) => ({ ...one, name: one.name ?? undefined }))),
    runs: v.lenient(RUNS),
    hotKeys: readable(v.object({ key: text, callsPerSecond: v.between(0, Number.MAX_SAFE_INTEGER) })),
  }),
)

/** Reads the entities in a peer's vitals. An entry of another shape is left out, so that the others still show. */
export function readEntities({ entities }: { readonly entities?: unknown }): EntityStats[] {
  return entities === undefined ? [] : (v.tryRead(ENTITIES, entities) ?? [])
}

/** Reads any value as a list of those entries that have the shape. */
function readable<T>(entry: v.Shape<T>): v.Shape<T[]> {
  return v.map(v.unchecked(), (list) =>
    Array.isArray(list) ? list.slice(0, MAX_ENTRIES).flatMap((one) => v.tryRead(entry, one) ?? []) : [],
  )
}
