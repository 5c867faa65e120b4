import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { describeError } from '../../../node/errors/errors.ts'
import type { HistoryEntry } from '../../../node/history/history-entry.ts'
import { LOST_FILE, SEALING_FILE, SPOOL_FILE } from '../../../node/history/spool.ts'
import type { HistoryGap } from '../history-types.ts'
import { type Batch, openBatch, spanOf, splitBatches, untornLength } from './batch.ts'
import { type EntryFilter, matches, mayMatch } from './entry-filter.ts'
import { logsIn, ownLogIn } from './history-files.ts'
import type { HistorySource, Listing, Page, Segment, SegmentRef } from './history-source.ts'
import { parseEntry } from './parse-entry.ts'
import { damagedEntries, scanSegment } from './scan-segment.ts'
import { DAMAGED_RECORDS, LOST_ENTRIES, readSpool } from './seal-spool.ts'
import { SegmentLog } from './segment-log.ts'

/** Reads a store on this machine. It takes no lock and changes nothing. */
export class LocalSource implements HistorySource {
  readonly #directory: string
  readonly #host = hostname()
  /** The last listing's segments, by path, size and time of change. */
  #known = new Map<string, Segment>()

  constructor(directory: string) {
    this.#directory = directory
  }

  async list(filter: EntryFilter): Promise<Listing> {
    // Entries move from the spool to the log. Reading in that order misses none.
    const unsealed = await this.#unsealed(filter)
    const gaps = [...unsealed.gaps]
    const own = await ownLogIn(this.#directory)
    const known = new Map<string, Segment>()
    for (const id of await logsIn(this.#directory)) {
      const log = new SegmentLog(this.#directory, id)
      const files = await log.files()
      for (const file of files) {
        const key = `${id}/${file.name} ${file.size} ${file.changedAt}`
        try {
          known.set(key, this.#known.get(key) ?? (await this.#index(log, file.name, file === files.at(-1), id === own)))
        } catch (error) {
          const why = `${join(log.folder, file.name)} cannot be read: ${describeError(error)}`
          gaps.push({ missing: 'damaged', host: this.#host, why })
        }
      }
    }
    this.#known = known
    return { ...unsealed, gaps, host: this.#host, own, segments: [...known.values()].filter(({ size }) => size > 0) }
  }

  async read(segment: SegmentRef, filter: EntryFilter, start: number): Promise<Page> {
    const content = await this.bytes(segment)
    const entries: HistoryEntry[] = []
    const gaps: HistoryGap[] = []
    if (content.length === 0)
      gaps.push({ missing: 'expired', host: this.#host, why: `${segment.name} was deleted during the query` })
    if (!mayMatch(content, filter)) return { entries, gaps }
    for (const { batch } of scanSegment(content, { ...segment, host: this.#host }, gaps)) {
      const { host, first } = batch.seal
      for (let number = Math.max(first, start); number < first + batch.lines.length; number++) {
        const line = batch.lines[number - first]
        if (line === undefined || !mayMatch(line, filter)) continue
        const entry = parseEntry(line, host, number)
        if (entry === undefined) gaps.push(damagedEntries(host, segment, number, number))
        else if (matches(entry, filter)) entries.push(entry)
      }
    }
    return { entries, gaps }
  }

  async bytes({ log, name, size }: SegmentRef): Promise<Buffer> {
    return (await new SegmentLog(this.#directory, log).read(name)).subarray(0, size)
  }

  async #unsealed(filter: EntryFilter): Promise<Page> {
    const host = this.#host
    const entries: HistoryEntry[] = []
    const gaps: HistoryGap[] = []
    if (existsSync(join(this.#directory, LOST_FILE))) gaps.push({ missing: 'lost', host, why: LOST_ENTRIES })
    for (const name of [SPOOL_FILE, SEALING_FILE]) {
      const { lines, damaged } = await readSpool(join(this.#directory, name))
      if (damaged > 0) gaps.push({ missing: 'lost', host, why: DAMAGED_RECORDS })
      for (const line of lines) {
        const entry = parseEntry(line, host, undefined)
        if (entry !== undefined && matches(entry, filter)) entries.push(entry)
      }
    }
    return { entries, gaps }
  }

  async #index(log: SegmentLog, name: string, isNewest: boolean, isOwn: boolean): Promise<Segment> {
    const content = await log.read(name)
    const whole = isNewest ? untornLength(content) : content.length
    // A batch that is being written, or will be written again, is no damage.
    const isUnfinished =
      whole < content.length &&
      (!isOwn || existsSync(join(this.#directory, SEALING_FILE)) || (await log.file(name))?.size !== content.length)
    const size = isUnfinished ? whole : content.length
    const parts = splitBatches(content.subarray(0, size))
    const spans = parts.map(spanOf)
    const first = firstReadable(parts, log.id)
    const last = firstReadable(parts.reverse(), log.id)
    return {
      log: log.id,
      name,
      size,
      host: last?.seal.host ?? this.#host,
      from: spans.reduce((lowest, { from }) => (from < lowest ? from : lowest), '~'),
      to: spans.reduce((highest, { to }) => (to > highest ? to : highest), ''),
      first: first?.seal.first ?? 0,
      next: last === undefined ? 0 : last.seal.first + last.lines.length,
    }
  }
}

function firstReadable(parts: readonly Buffer[], log: string): Batch | undefined {
  return parts
    .values()
    .map((part) => openBatch(part, log))
    .find((batch) => batch !== undefined)
}
