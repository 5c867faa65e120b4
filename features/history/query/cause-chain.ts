import type { HistoryEntry } from '../../../node/history/history-entry.ts'
import { isStamped, timeOf } from '../../../node/history/hybrid-clock.ts'
import { isRef } from '../../../nursery/events/observed.ts'
import type { EntryLookup } from './entry-lookup.ts'

/** Entries in one explanation. @limit Internal */
const MAX_CHAIN_LENGTH = 256
/** Milliseconds after a root is back in which a peer may still report its loss. */
const LATE_REPORT_MS = 60_000
/** Milliseconds after a fault is over in which a peer's silence may still be blamed on it. */
const FAULT_AFTERMATH_MS = 10_000
/** Milliseconds by which the record of an end may follow a peer's report of it. */
const LATE_RECORD_MS = 5_000

type Entries = readonly HistoryEntry[]

/** Whether an entry says that its subject is ending or has ended. */
export function isEnding({ type, act, what }: HistoryEntry): boolean {
  if (type === 'act')
    return act === 'cancel' || act === 'drain' || act === 'kill' || (act === 'fault' && what === 'kill')
  return type === 'cancel' || type === 'stopping' || type === 'lost' || type === 'ended'
}

/** Splits the entries about a peer id at each start. Only a root with a kept identity has several lives. */
export function livesIn(entries: Entries): Entries[] {
  const lives: HistoryEntry[][] = [[]]
  for (const entry of entries) {
    if (entry.type === 'started') lives.push([])
    lives.at(-1)!.push(entry)
  }
  return lives
}

/**
 * Follows causes from an entry back to the first. Most entries name the entry that caused them. A killed or unreachable
 * process cannot say what happened, so its peers name only the actor, and the entries about that actor tell the rest.
 */
export class CauseChain {
  readonly entries: HistoryEntry[] = []
  readonly #lookup: Pick<EntryLookup, 'about' | 'byId'>
  readonly #isNew = (entry: HistoryEntry): boolean => !this.entries.some(({ id }) => id === entry.id)

  constructor(lookup: Pick<EntryLookup, 'about' | 'byId'>) {
    this.#lookup = lookup
  }

  async follow(start: HistoryEntry): Promise<void> {
    let entry: HistoryEntry | undefined = start
    while (entry !== undefined && this.entries.length < MAX_CHAIN_LENGTH) {
      this.entries.push(entry)
      entry = await this.#causeOf(entry)
    }
  }

  /** The entries about an actor and about each process above it, nearest first. */
  async lineage(id: string): Promise<Entries[]> {
    const lineage: Entries[] = []
    const ids = new Set([id])
    for (const one of ids) {
      const entries = await this.#lookup.about(one)
      lineage.push(entries)
      const spawned = entries.find(({ type }) => type === 'spawned')
      const host = spawned?.data?.['on']
      if (spawned !== undefined) ids.add(isRef(host) ? host.id : spawned.actor.id)
    }
    return lineage
  }

  async #causeOf(entry: HistoryEntry): Promise<HistoryEntry | undefined> {
    const { type, cause, subject } = entry
    if (type === 'act') return undefined
    const earlier = isEnding(entry) ? await this.#earlierEnding(entry) : undefined
    // Whatever else was under way, an actor that was killed first died of that.
    if (earlier?.type === 'act') return earlier
    const named = isStamped(cause) ? await this.#lookup.byId(cause) : undefined
    if (named !== undefined && this.#isNew(named)) return named
    if (earlier !== undefined) return earlier
    const lost = type === 'down' ? subject?.id : cause
    return lost === undefined || isStamped(lost) ? undefined : await this.#whyLost(lost, entry)
  }

  /**
   * The entry with which the end of the same actor began. Its owner, its hosting root and the actor itself may each
   * write one.
   */
  async #earlierEnding(entry: HistoryEntry): Promise<HistoryEntry | undefined> {
    const lives = livesIn(await this.#lookup.about(entry.subject?.id ?? ''))
    const others = lives.find((life) => life.some(({ id }) => id === entry.id))?.filter(this.#isNew)
    // Only `ended` is certain to come last, whatever the clocks say.
    return entry.type === 'ended'
      ? others?.find((other) => isEnding(other) && (other.type !== 'ended' || other.cause !== undefined))
      : others?.find((other) => isEnding(other) && other.id < entry.id)
  }

  /** Why the actor that wrote `report` could no longer reach `peer`. */
  async #whyLost(peer: string, report: HistoryEntry): Promise<HistoryEntry | undefined> {
    const at = timeOf(report.id)
    const isBefore = ({ id }: HistoryEntry): boolean => id < report.id
    const lineage = await this.lineage(peer)
    const present: HistoryEntry[] = []
    const former: HistoryEntry[] = []
    for (const lives of lineage.map(livesIn)) {
      const index = lives.findLastIndex(([start], rank) => rank === 0 || isBefore(start!))
      present.push(...lives[index]!.filter(this.#isNew))
      if (index === 0 || at - timeOf(lives[index]![0]!.id) > LATE_REPORT_MS) continue
      former.push(...lives[index - 1]!.filter(isEnding).slice(0, 1))
    }
    const endings = present.filter(isEnding)
    const ended = endings.find(isBefore)
    if (ended !== undefined) return ended

    const faults = [...lineage, ...(await this.lineage(report.actor.id))]
      .flat()
      .filter((entry) => entry.act === 'fault' && !isEnding(entry) && isBefore(entry))
    const since = suspectedSince(present.filter(isBefore), at)
    const possible = faults.filter((fault) => since - overAt(fault) <= FAULT_AFTERMATH_MS)
    const recent = [...possible, ...former.filter(this.#isNew)]
    const [latest] = recent.sort((a, b) => isDelay(a) - isDelay(b) || overAt(b) - overAt(a))
    const soon = endings.find(({ id }) => timeOf(id) - at <= LATE_RECORD_MS)
    if (latest !== undefined && !isDelay(latest) && at - overAt(latest) <= LATE_RECORD_MS) return latest
    if (report.type === 'down') return latest
    const down = present.find(({ type, id }) => type === 'down' && Math.abs(timeOf(id) - at) <= LATE_REPORT_MS)
    return soon ?? latest ?? down
  }
}

/** When the suspicion began that led to a loss at `at`. Without one, the loss was noticed at once. */
function suspectedSince(entries: Entries, at: number): number {
  const clearedAt = entries.reduce((last, { type, id }) => (type === 'refuted' && id > last ? id : last), '')
  return entries
    .filter(({ type, id }) => type === 'suspected' && id > clearedAt && at - timeOf(id) <= LATE_REPORT_MS)
    .reduce((first, { id }) => Math.min(first, timeOf(id)), at)
}

/** When a fault was undone. */
function overAt({ id, data }: HistoryEntry): number {
  return timeOf(id) + (typeof data?.['forMs'] === 'number' ? data['forMs'] : 0)
}

/** A delay seldom loses a peer, so other faults are likelier causes. */
function isDelay({ what }: HistoryEntry): number {
  return what === 'delay' ? 1 : 0
}
