import { timeOf } from '../../../node/history/hybrid-clock.ts'
import type { HistoryGap } from '../history-types.ts'
import type { HistorySource, Segment } from '../store/history-source.ts'
import { damagedEntries } from '../store/scan-segment.ts'
import type { Store } from './mesh-stores.ts'

/** A log as one store has it. */
export interface Replica {
  readonly log: string
  /** The machine that wrote the log, and the one that stores this replica. */
  readonly host: string
  readonly keeper: string
  readonly isCopy: boolean
  readonly source: HistorySource
  readonly segments: readonly Segment[]
  /** The number after its last entry. */
  readonly next: number
}

/** Groups replicas by log. In each group the original comes first, then the longest copy. */
export function replicasIn(stores: readonly Store[]): [Replica, ...Replica[]][] {
  const all = stores.flatMap(({ source, listing }) =>
    [...Map.groupBy(listing.segments, ({ log }) => log)].map(([log, segments]): Replica => {
      const { host, next } = segments.findLast((segment) => segment.next > 0) ?? segments[0]!
      return { log, host, keeper: listing.host, isCopy: log !== listing.own, source, segments, next }
    }),
  )
  all.sort((a, b) => Number(a.isCopy) - Number(b.isCopy) || b.next - a.next)
  return [...Map.groupBy(all, ({ log }) => log).values()] as [Replica, ...Replica[]][]
}

/** What a replica lacks before, between and after its segments. @param from the lowest stamp of interest */
export function gapsAround({ host, keeper, isCopy, segments }: Replica, from = ''): HistoryGap[] {
  const gaps: HistoryGap[] = []
  let before: Segment | undefined
  for (const segment of segments.filter(({ next }) => next > 0)) {
    const [first, last] = [before?.next ?? 1, segment.first - 1]
    if (first <= last && segment.from >= from) {
      const why = `entries before ${showStamp(segment.from)} are no longer stored`
      gaps.push(before ? damagedEntries(host, segment, first, last) : { missing: 'expired', host, why, first, last })
    }
    before = segment
  }
  if (isCopy && before !== undefined) {
    const why = `read from a copy on ${keeper}, which ends with entry ${before.next - 1} at ${showStamp(before.to)}`
    gaps.push({ missing: 'unreachable', host, why, first: before.next })
  }
  return gaps
}

function showStamp(stamp: string): string {
  return new Date(timeOf(stamp)).toJSON() ?? 'an unknown time'
}
