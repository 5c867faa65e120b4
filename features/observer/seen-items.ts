import type { Observed } from '../../nursery/events/observed.ts'

/** Positions in logs and lifecycle events that a follower remembers. @limit Observing */
// The longest idle one is forgotten first.
const MAX_SEEN_SOURCES = 32_768

/** The last event and the last log line that a follower has had of each actor. */
export class SeenItems {
  readonly #last = new Map<string, { readonly seq: number; readonly at: number }>()

  has(item: Observed): boolean {
    const position = positionOf(item)
    const last = position && this.#last.get(position.source)
    // A root that restarts with its identity counts from 1 again, so the time is compared too.
    return position !== undefined && last !== undefined && position.seq <= last.seq && position.at <= last.at
  }

  add(item: Observed): void {
    const position = positionOf(item)
    if (position === undefined || this.has(item)) return
    this.#last.delete(position.source)
    this.#last.set(position.source, position)
    if (this.#last.size > MAX_SEEN_SOURCES) this.#last.delete(this.#last.keys().next().value!)
  }
}

function positionOf(item: Observed): { source: string; seq: number; at: number } | undefined {
  if (!('event' in item || 'line' in item)) return undefined
  const [kind, { actor, seq, at }] = 'event' in item ? ['event', item.event] : ['line', item.line]
  return { source: `${kind} ${actor.id}`, seq, at }
}
