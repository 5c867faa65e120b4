import { readHistory } from '../../observe.ts'
import { Ring } from '../../node/async/ring.ts'
import { InstanceHosts } from '../kit/model/instance-hosts.ts'
import { MAX_MODEL_EVENTS } from '../kit/model/mesh-model.ts'
import { showHistoryGap } from '../kit/output/show-entry.ts'
import type { Timeline, TimelineQuery, TimelineRow } from '../kit/routes/messages.ts'
import { ACT_TYPES, entryRow, refersTo } from './timeline-rows.ts'

/** Rows on one page of the timeline. */
const PAGE_ROWS = 100
/** Arbiter terms that the chart shows. */
const MAX_TERMS = 200
const BARS = 96
/** The shortest time that the chart covers, in milliseconds. */
const MIN_SPAN_MS = 10_000

/**
 * Reads one page of the history, with counts for the whole span. Falls back to the live events if nothing is recorded.
 *
 * @param mesh undefined if it has no history
 * @param instances names the hosts of instances, which entries do not record
 */
export async function readTimeline(
  mesh: string | undefined,
  events: readonly TimelineRow[],
  query: TimelineQuery,
  instances: InstanceHosts = new InstanceHosts(),
): Promise<Timeline> {
  const { spanMs, actor, live } = query
  const since = spanMs === undefined ? 0 : Date.now() - spanMs
  const collector = new Collector(query)
  const gaps: string[] = []
  if (mesh !== undefined && live !== true) {
    let isOff = false
    for await (const item of readHistory({ mesh, since, actors: actor === undefined ? undefined : [actor] })) {
      if ('missing' in item) {
        gaps.push(showHistoryGap(item))
        isOff ||= item.missing === 'off'
      } else collector.add(entryRow(item, instances))
    }
    if (!isOff || !collector.isEmpty) return collector.result(false, gaps)
  }
  for (const row of events) {
    const isAbout = actor === undefined || row.parts.some((part) => refersTo(part, actor))
    if (row.at >= since && isAbout) collector.add(row)
  }
  return collector.result(true, [...gaps, `these are live events, of which at most ${MAX_MODEL_EVENTS} are kept`])
}

/** Summarises any number of rows, oldest first, in bounded memory. */
class Collector {
  readonly #query: TimelineQuery
  readonly #words: readonly string[]
  readonly #rows = new Ring<TimelineRow>({ maxItems: PAGE_ROWS })
  readonly #terms: Timeline['terms'][number][] = []
  readonly #bars = Array.from({ length: BARS }, () => ({ all: 0, bad: 0, last: '' }))
  readonly #to = Date.now()
  #from: number | undefined
  #older = 0
  #newer = 0
  #olderTerms = 0

  constructor(query: TimelineQuery) {
    this.#query = query
    this.#words = query.text?.normalize().toLowerCase().split(/\s+/) ?? []
  }

  get isEmpty(): boolean {
    return this.#from === undefined
  }

  add(row: TimelineRow): void {
    this.#from ??= Math.min(row.at, this.#to - MIN_SPAN_MS)
    const from = this.#from
    this.#addTerm(row)
    if (!this.#matches(row)) return
    const step = Math.floor((BARS * (row.at - from)) / (this.#to - from))
    const bar = this.#bars[Math.max(0, Math.min(BARS - 1, step))]!
    bar.all += 1
    bar.last = row.id
    if (row.tone === 'bad') bar.bad += 1
    if (this.#query.before !== undefined && row.id >= this.#query.before) this.#newer += 1
    else this.#older += this.#rows.push(row)
  }

  result(live: boolean, gaps: readonly string[]): Timeline {
    return {
      live,
      from: this.#from ?? this.#to - MIN_SPAN_MS,
      to: this.#to,
      rows: this.#rows.toArray().reverse(),
      older: this.#older,
      newer: this.#newer,
      bars: this.#bars,
      terms: this.#terms,
      gaps: this.#olderTerms === 0 ? gaps : [...gaps, `the chart leaves out ${this.#olderTerms} earlier terms`],
    }
  }

  /** Every root records each election. */
  #addTerm({ elected, at }: TimelineRow): void {
    const last = this.#terms.at(-1)
    if (elected === undefined || (last?.term === elected.term && last.id === elected.id)) return
    this.#terms.push({ ...elected, at })
    if (this.#terms.length <= MAX_TERMS) return
    this.#terms.shift()
    this.#olderTerms += 1
  }

  #matches({ tone, type, parts }: TimelineRow): boolean {
    const { only } = this.#query
    if (only && !{ failures: tone === 'bad', elections: tone === 'arbiter', acts: ACT_TYPES.has(type) }[only])
      return false
    if (this.#words.length === 0) return true
    const sentence = parts.map((part) => (typeof part === 'string' ? part : part.name)).join('')
    const text = `${type} ${sentence}`.normalize().toLowerCase()
    return this.#words.every((word) => text.includes(word))
  }
}
