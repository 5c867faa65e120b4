import type { HistoryGap } from '../history-types.ts'
import { type Batch, openBatch, splitBatches } from './batch.ts'
import type { SegmentRef } from './history-source.ts'

/** Yields the readable batches of a segment, and adds whatever is damaged to `gaps`. */
export function* scanSegment(
  content: Buffer,
  segment: SegmentRef & { readonly host: string },
  gaps: HistoryGap[],
  verifies = false,
): Generator<{ readonly batch: Batch; readonly bytes: Buffer }> {
  let { host } = segment
  let next: number | undefined
  const damagedAt = ({ byteOffset }: Buffer, what: string): void => {
    const why = `${what} at byte ${byteOffset - content.byteOffset} of ${pathOf(segment)} was changed or torn`
    gaps.push({ missing: 'damaged', host, why })
  }
  for (const bytes of splitBatches(content)) {
    const batch = openBatch(bytes, segment.log, verifies)
    if (batch === undefined) {
      damagedAt(bytes, 'the seal')
      continue
    }
    const { seal, lines, isIntact } = batch
    host = seal.host
    if (next !== undefined && seal.first > next) gaps.push(damagedEntries(host, segment, next, seal.first - 1))
    next = seal.first + lines.length
    if (!isIntact && !lines.includes(undefined)) damagedAt(bytes, 'the batch')
    for (let start = lines.indexOf(undefined); start >= 0;) {
      let end = start
      while (end < lines.length && lines[end] === undefined) end++
      gaps.push(damagedEntries(host, segment, seal.first + start, seal.first + end - 1))
      start = lines.indexOf(undefined, end)
    }
    yield { batch, bytes }
  }
}

export function damagedEntries(host: string, segment: SegmentRef, first: number, last: number): HistoryGap {
  const which = first === last ? `entry ${first} was` : `entries ${first} to ${last} were`
  return { missing: 'damaged', host, why: `${which} changed or removed (${pathOf(segment)})`, first, last }
}

function pathOf({ log, name }: SegmentRef): string {
  return `logs/${log}/${name}`
}
