// The queue of one tenant, which hands out the slots of a workflow's `limits`. It is a row of the workflow's own kind.
// It keeps only the head of the line. The others are `queued` runs, which it finds by their fields.
import { isClockFaked } from '../../node/scopes/clock.ts'
import { MAX_SLOTS } from '../kind/workflow-definition.ts'
import type { Queue, QueueRow } from './queue-row.ts'
import type { RunRow } from './run-row.ts'
import { type QueuedRun, slotOf } from './run.ts'

/** The runs at the head of a queue. It reads more when a quarter is left. */
const MAX_NEXT = 128
/** The keys of the runs that hold the slots of one tenant, in UTF-8. @limit Internal */
const MAX_HOLDER_BYTES = 500_000
/** While runs wait, the holders are asked this often whether they still exist. */
const AUDIT_MS = 60_000
const MINUTE_MS = 60_000
/** A run begins a moment after it has got its slot, and that moment varies. */
const RATE_MARGIN_MS = 500

export function enqueue(row: QueueRow, queued: QueuedRun): void {
  const queue = row.openQueue()
  const [, id, ticket] = queued
  const isKnown = queue.holders.some((holder) => holder[1] === id) || queue.next.some((other) => other[1] === id)
  const isBehindHead = queue.hasMore && ticket > (queue.next.at(-1)?.[2] ?? 0)
  if (isKnown || isBehindHead) return
  queue.next.splice(queue.next.findLastIndex((other) => other[2] <= ticket) + 1, 0, queued)
  queue.hasMore ||= queue.next.length > MAX_NEXT
  queue.next.splice(MAX_NEXT)
}

/** Frees a slot, or forgets the request for it. */
export function release(row: QueueRow, id: string): void {
  const queue = row.openQueue()
  queue.holders = queue.holders.filter((holder) => holder[1] !== id)
  queue.next = queue.next.filter((queued) => queued[1] !== id)
}

export async function readHead(row: QueueRow): Promise<void> {
  const queue = row.openQueue()
  const held = new Set(queue.holders.map(([, id]) => id))
  const next: QueuedRun[] = []
  for await (const queued of row.host.queued(row.kind, row.self.key)) {
    // A run is still queued while its slot is on the way.
    if (!held.has(queued[1])) next.push(queued)
    if (next.length > MAX_NEXT) break
  }
  queue.hasMore = next.length > MAX_NEXT
  queue.next = next.slice(0, MAX_NEXT)
  queue.isReading = false
}

/** Gives each holder its slot again. One that has lost its row, as by an operator's edit, then returns it. */
export function onTimer(row: QueueRow): void {
  const queue = row.openQueue()
  if (row.now < queue.auditAt) return
  const audited = queue.holders.splice(0, MAX_SLOTS / 2)
  for (const [key, id] of audited) row.send(row.kind.name, key, '$slot', row.self.key, id)
  queue.holders.push(...audited)
  queue.isReading = false
  queue.auditAt = Infinity
}

/** A function of a run, which gets a slot. */
export function takeSlot(row: RunRow, queueKey: string, id: string): void {
  const { run } = row
  if (slotOf(run) !== id) row.send(row.kind.name, queueKey, '$release', id)
  else if (run.status === 'queued') row.drive()
}

/** Hands out the free slots. Every function of a queue ends with it. */
export function settle(row: QueueRow): void {
  const { now, kind, self } = row
  const queue = row.openQueue()
  const windowMs = MINUTE_MS + (isClockFaked() ? 0 : RATE_MARGIN_MS)
  queue.begun = queue.begun.filter(([at]) => at + windowMs > now)
  handOut(row, queue)
  if (queue.hasMore && !queue.isReading && queue.next.length < MAX_NEXT / 4) {
    queue.isReading = true
    row.send(kind.name, self.key, '$readHead')
  }
  const hasLine = queue.hasMore || queue.next.length > 0
  if (!hasLine && queue.holders.length + queue.begun.length === 0) return self.delete()
  queue.auditAt = hasLine ? Math.min(queue.auditAt, now + AUDIT_MS) : Infinity
  row.setTimer(Math.min(queue.auditAt, (queue.begun[0]?.[0] ?? Infinity) + windowMs))
}

function handOut(row: QueueRow, queue: Queue): void {
  // Runs that were queued under earlier code go on at once.
  const { atOnce = MAX_SLOTS, perMinute = Infinity } = row.definition.limits ?? {}
  let begun = queue.begun.reduce((sum, [, count]) => sum + count, 0)
  while (queue.next.length > 0 && queue.holders.length < atOnce && hasRoom(queue)) {
    const [key, id, , isNew] = queue.next[0]!
    if (isNew && begun >= perMinute) return
    queue.next.shift()
    queue.holders.push([key, id])
    row.send(row.kind.name, key, '$slot', row.self.key, id)
    if (!isNew || perMinute === Infinity) continue
    begun += 1
    noteBegun(queue, row.now)
  }
}

function hasRoom({ holders }: Queue): boolean {
  return holders.reduce((sum, [key]) => sum + Buffer.byteLength(key), 0) < MAX_HOLDER_BYTES
}

function noteBegun({ begun }: Queue, now: number): void {
  const last = begun.at(-1)
  const isSameSecond = last !== undefined && Math.floor(last[0] / 1_000) === Math.floor(now / 1_000)
  if (isSameSecond) begun.splice(-1, 1, [now, last[1] + 1])
  else begun.push([now, 1])
}
