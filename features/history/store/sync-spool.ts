import { join } from 'node:path'
import { flushAppended, syncDirectory, unlessMissing } from '../../../node/files/private-files.ts'
import { SEALING_FILE, SPOOL_FILE } from '../../../node/history/spool.ts'

let running: Promise<unknown> = Promise.resolve()
const waiting = new Map<string, Promise<void>>()

/** Flushes all entries written so far to disk. Concurrent callers share one flush. */
export function syncSpool(directory: string): Promise<void> {
  return waiting.getOrInsertComputed(directory, () => {
    const next = running.then(async () => {
      waiting.delete(directory)
      await sync(directory)
    })
    // Its callers get the error, and the next flush must still run.
    running = next.catch(() => {})
    return next
  })
}

/** Entries move through the files in this order. One that has left both is in the log, which is already flushed. */
async function sync(directory: string): Promise<void> {
  for (const name of [SPOOL_FILE, SEALING_FILE]) await unlessMissing(flushAppended(join(directory, name)))
  await syncDirectory(directory)
}
