import { readHistory } from '../../index.ts'
import { HistoryWriter } from '../../node/history/history-writer.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { EMPTY_CHAIN, headOf, sealBatch } from '../../features/history/store/batch.ts'
import { historyDirectory, makeDirectory, openLogKey } from '../../features/history/store/history-files.ts'
import { SEGMENT_BYTES, SegmentLog } from '../../features/history/store/segment-log.ts'
import type { Reading } from '../driver.ts'

const MESH = 'bench'
/** Batches of a quiet host and of a busy one, in turn. */
const BATCH_SIZES = [1, 3, 3, 10, 30]

/** Writes a log of typical entries. */
export async function fillStore(bytes: number): Promise<SegmentLog> {
  const directory = historyDirectory(MESH)
  const key = await openLogKey(directory)
  const log = new SegmentLog(directory, key.peerId)
  await makeDirectory(log.folder)
  const writer = new HistoryWriter(directory, { name: 'root', id: key.peerId }, new CancelScope())
  const fact = {
    type: 'ended',
    subject: { name: 'worker', id: key.peerId },
    what: 'cancelled',
    why: 'root: nursery.cancel()',
  }
  const line = (): string => JSON.stringify(writer.stamp({ ...fact, cause: writer.stamp(fact).id }))
  let end = EMPTY_CHAIN
  for (let segment = 0; segment < bytes / SEGMENT_BYTES; segment++) {
    const batches: Buffer[] = []
    for (let size = 0; size < SEGMENT_BYTES;) {
      const length = BATCH_SIZES[batches.length % BATCH_SIZES.length]!
      const batch = sealBatch(Array.from({ length }, line), end, 'bench', key)
      end = { head: headOf(batch), next: end.next + length }
      batches.push(batch)
      size += batch.length
    }
    await log.append(Buffer.concat(batches))
  }
  return log
}

/** Times a query for all entries against reading the same files and parsing each line. */
export async function timeQuery(log: SegmentLog): Promise<Reading> {
  const start = performance.now()
  let stored = 0
  for (const name of await log.names())
    for (const line of (await log.read(name)).toString().split('\n'))
      if (line !== '' && 'id' in (JSON.parse(line) as object)) stored++
  const parsed = performance.now()
  let found = 0
  for await (const _ of readHistory({ mesh: MESH })) found++
  const ms = performance.now() - parsed
  if (found !== stored) throw new Error(`the query found ${found} of ${stored} entries`)
  return { ms, over: ms / (parsed - start) }
}

/** The most live memory, in MB, that the process holds at ten points of a query. */
export async function queryMemory(collectGarbage: () => void): Promise<number> {
  let [count, most] = [0, 0]
  for await (const _ of readHistory({ mesh: MESH })) {
    if (count++ % 18_000 !== 0) continue
    collectGarbage()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    most = Math.max(most, (heapUsed + arrayBuffers) / 1_000_000)
  }
  return most
}
