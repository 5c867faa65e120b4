import { rm } from 'node:fs/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { headOf, openBatch, splitBatches } from './batch.ts'
import { logsIn } from './history-files.ts'
import { SegmentLog, sizeOf, withLogLock } from './segment-log.ts'

/** A machine's copies of other history logs, for each mesh. @limit Internal */
const MAX_COPY_BYTES = 128 * 1024 * 1024
/**
 * History logs that one machine copies. Beyond that, it drops the one that has been unchanged longest.
 * @limit Internal
 */
const MAX_COPIED_LOGS = 64

export interface CopyRequest {
  readonly log: string
  /** The head at which the sender believes the copy to end. If it is wrong, nothing is stored. */
  readonly after: string
  readonly batches: Buffer
}

/**
 * Appends another host's batches to the copy of its log. Batches that contradict earlier ones are kept beside them, as
 * evidence.
 *
 * @param own the id of this host's log
 * @returns the head of the copy, or undefined while another root is writing to it
 * @throws InvalidArgument if a batch is damaged or not signed with the log's key
 */
export async function keepCopy(
  directory: string,
  own: string,
  { log: id, after, batches }: CopyRequest,
  maxBytes = MAX_COPY_BYTES,
): Promise<string | undefined> {
  const log = new SegmentLog(directory, id)
  const parts = splitBatches(batches)
  if (parts.length === 0 && (await log.names()).length === 0) return ''
  for (const part of parts) {
    if (openBatch(part, id, true)?.isIntact !== true)
      throw new InvalidArgument('a history batch is damaged, or not signed with the key of its log')
    await nextTurn()
  }
  return await withLogLock(log.folder, async () => {
    const { head } = await log.recover()
    if (head !== after || parts.length === 0) return head
    if (await log.append(batches)) await trimCopies(directory, own, maxBytes)
    return headOf(parts.at(-1)!)
  })
}

/** Shares the quota equally, so that a busy host cannot push out the last entries of one that is gone. */
async function trimCopies(directory: string, own: string, maxBytes: number): Promise<void> {
  const copies = []
  for (const id of await logsIn(directory)) {
    if (id === own) continue
    const log = new SegmentLog(directory, id)
    const files = await log.files()
    copies.push({ log, bytes: sizeOf(files), changedAt: files.at(-1)?.changedAt ?? 0 })
  }
  copies.sort((a, b) => b.changedAt - a.changedAt)
  for (const { log } of copies.splice(MAX_COPIED_LOGS)) await rm(log.folder, { recursive: true, force: true })
  let left = maxBytes
  for (const [index, { log, bytes }] of copies.sort((a, b) => a.bytes - b.bytes).entries()) {
    const share = left / (copies.length - index)
    if (bytes > share) await log.trim(share)
    left -= Math.min(bytes, share)
  }
}
