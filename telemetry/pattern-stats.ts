/** A pool that an actor has open. `succeeded`, `failed`, `retried` and `replaced` count from its start. */
export interface PoolStats {
  readonly kind: 'pool'
  readonly name: string
  readonly workers: number
  /** Tasks that workers have now. */
  readonly running: number
  /** Tasks that wait for a worker. */
  readonly queued: number
  readonly succeeded: number
  readonly failed: number
  /** Times that a task was sent again. */
  readonly retried: number
  /** Workers that died or were killed. */
  readonly replaced: number
}

/** A service as one calling actor sees it. `succeeded`, `failed` and `retried` count from its first call. */
export interface ServiceStats {
  readonly kind: 'service'
  /** The group. */
  readonly name: string
  readonly members: number
  /** Replicas that are passed over because they fail. */
  readonly avoided: number
  /** Calls and streams that replicas have now. */
  readonly running: number
  /** Calls that wait for a replica. */
  readonly queued: number
  readonly succeeded: number
  readonly failed: number
  /** Times that a call was sent again. */
  readonly retried: number
}

/** One actor's use of a topic. `published`, `delivered` and `lost` count messages from its first use. */
export interface TopicStats {
  readonly kind: 'topic'
  readonly name: string
  /** Open subscriptions in this actor. */
  readonly subscribers: number
  /** Messages that they have yet to read. */
  readonly queued: number
  readonly published: number
  readonly delivered: number
  readonly lost: number
}

/** The figures of a pool, service or topic, as listed in an actor's vitals. */
export type PatternStats = PoolStats | ServiceStats | TopicStats

/** Pools, services and topics with their own series, per actor. Later ones are summed as `*`. @limit Internal */
export const MAX_MEASURED_PATTERNS = 500

/** The figures that count events. The others describe the present, and are 0 once an entry is removed. */
const COUNTERS = new Set(['succeeded', 'failed', 'retried', 'replaced', 'published', 'delivered', 'lost'])

interface Entry {
  readonly read: () => PatternStats
  /** The key of the total that it adds to. */
  readonly total: string
}

/** The pools, services and topics of one actor. Their figures are computed only when somebody reads them. */
export class PatternRegistry {
  readonly #open = new Map<string, Entry>()
  /** The counts of removed entries. Keys are never deleted, so that no total falls when a name is used again. */
  readonly #removed = new Map<string, PatternStats>()

  /** Calls `read` once at once, for the kind and name. Returns a function that removes the entry. */
  add(read: () => PatternStats): () => void {
    const first = read()
    const { kind, name: wanted } = first
    // Two metric series must not have the same labels.
    let name = wanted
    for (let n = 2; this.#open.has(`${kind} ${name}`); n++) name = `${wanted}#${n}`
    const key = `${kind} ${name}`
    const totalName = this.#removed.has(key) || this.#removed.size < MAX_MEASURED_PATTERNS ? name : '*'
    const total = `${kind} ${totalName}`
    if (!this.#removed.has(total))
      this.#removed.set(
        total,
        mapFigures({ ...first, name: totalName }, () => 0),
      )
    const entry: Entry = { read: () => ({ ...read(), name }), total }
    this.#open.set(key, entry)
    return () => {
      if (this.#open.get(key) !== entry) return
      this.#open.delete(key)
      const counts = mapFigures(read(), (value, field) => (COUNTERS.has(field) ? value : 0))
      this.#removed.set(total, addFigures(this.#removed.get(total)!, counts))
    }
  }

  /** Reads the oldest `limit` entries. */
  read(limit: number): PatternStats[] {
    return Array.from(this.#open.values().take(limit), ({ read }) => read())
  }

  /** Sums the present and the removed entries by kind and name. */
  totals(): PatternStats[] {
    const totals = new Map(this.#removed)
    for (const { read, total } of this.#open.values()) totals.set(total, addFigures(totals.get(total)!, read()))
    return [...totals.values()]
  }
}

function addFigures(sum: PatternStats, more: PatternStats): PatternStats {
  return mapFigures(sum, (value, field) => value + (Reflect.get(more, field) as number))
}

function mapFigures(figures: PatternStats, change: (value: number, field: string) => number): PatternStats {
  const changed = { ...figures }
  for (const [field, value] of Object.entries(figures))
    if (typeof value === 'number') Reflect.set(changed, field, change(value, field))
  return changed
}
