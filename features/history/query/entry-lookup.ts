import type { HistoryEntry } from '../../../node/history/history-entry.ts'
import type { HistoryGap } from '../history-types.ts'
import type { EntryFilter } from '../store/entry-filter.ts'
import { mergeStores } from './merge-stores.ts'
import type { Survey } from './mesh-stores.ts'

/** The latest entries of one actor or name that an explanation considers. @limit Internal */
const MAX_EXPLAINED_ENTRIES = 20_000

/** Finds single entries, and the entries about an actor, in the stores of one survey. */
export class EntryLookup {
  readonly #survey: Survey
  readonly #about = new Map<string, HistoryEntry[]>()
  readonly #gaps = new Map<string, HistoryGap>()

  constructor(survey: Survey) {
    this.#survey = survey
  }

  /** The gaps that the look-ups so far have met. */
  get gaps(): HistoryGap[] {
    return [...this.#gaps.values()]
  }

  async byId(id: string): Promise<HistoryEntry | undefined> {
    return (await this.#find({ from: id, to: id }))[0]
  }

  /** Oldest first. @param actor a name, a peer id or its suffix */
  async about(actor: string): Promise<readonly HistoryEntry[]> {
    if (actor === '') return []
    const entries = this.#about.get(actor) ?? (await this.#find({ subjects: [actor] }))
    this.#about.set(actor, entries)
    return entries
  }

  async #find(filter: EntryFilter): Promise<HistoryEntry[]> {
    let found: HistoryEntry[] = []
    for await (const { entries, gaps } of mergeStores(this.#survey, filter)) {
      found = found.concat(entries).slice(-MAX_EXPLAINED_ENTRIES)
      for (const gap of gaps) this.#gaps.set(gap.host + gap.why, gap)
    }
    return found
  }
}
