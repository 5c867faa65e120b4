/** A pool that an actor has open. `succeeded`, `failed`, `retried` and `replaced` count from its start. */
export interface PoolFigures {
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
export interface ServiceFigures {
  readonly kind: 'service'
  /** The group. */
  readonly name: string
  readonly members: number
  /** Members that are passed over because they fail. */
  readonly avoided: number
  /** Calls and streams that members have now. */
  readonly running: number
  /** Calls that wait for a member. */
  readonly queued: number
  readonly succeeded: number
  readonly failed: number
  /** Times that a call was sent again. */
  readonly retried: number
}

/** One actor's use of a topic. `published`, `delivered` and `lost` count messages from its first use. */
export interface TopicFigures {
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
export type PatternFigures = PoolFigures | ServiceFigures | TopicFigures

/** The pools, services and topics of one actor. Their figures are computed only when somebody reads them. */
export class PatternRegistry {
  readonly #readers = new Map<string, () => PatternFigures>()

  /** Calls `read` once at once, for the kind and name. Returns a function that removes the entry. */
  add(read: () => PatternFigures): () => void {
    const { kind, name: wanted } = read()
    // Two metric series must not have the same labels.
    let name = wanted
    for (let n = 2; this.#readers.has(`${kind} ${name}`); n++) name = `${wanted}#${n}`
    const key = `${kind} ${name}`
    const reader = (): PatternFigures => ({ ...read(), name })
    this.#readers.set(key, reader)
    return () => {
      if (this.#readers.get(key) === reader) this.#readers.delete(key)
    }
  }

  /** Reads the oldest `limit` entries. */
  read(limit: number): PatternFigures[] {
    return Array.from(this.#readers.values().take(limit), (read) => read())
  }
}
