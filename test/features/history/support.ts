import { join } from 'node:path'
import { type HistoryEntry, type HistoryGap, type HistoryOptions, readHistory } from '../../../observe.ts'
import { HistoryWriter } from '../../../node/history/history-writer.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { historyDirectory, openLogKey } from '../../../features/history/store/history-files.ts'
import { type Sealer, sealSpool } from '../../../features/history/store/seal-spool.ts'
import { SegmentLog } from '../../../features/history/store/segment-log.ts'
import { eventually } from '../../support/eventually.ts'

export const STUDIO = { mesh: 'studio' }

export async function readAll(options?: HistoryOptions): Promise<{ entries: HistoryEntry[]; gaps: HistoryGap[] }> {
  const items = await Array.fromAsync(readHistory(options))
  return { entries: items.filter((item) => 'id' in item), gaps: items.filter((item) => 'missing' in item) }
}

export async function untilRecorded(options: HistoryOptions): Promise<void> {
  await eventually(
    `an entry matches ${JSON.stringify(options)}`,
    async () => (await readAll(options)).entries.length > 0,
    15_000,
  )
}

export interface TestStore extends Sealer {
  readonly log: SegmentLog
  /** The path of the first segment. */
  readonly segment: string
  /** Records custom entries of these names, and seals them. */
  add(...names: string[]): Promise<void>
}

/** Opens a store without starting an actor. */
export async function openStore(directory = historyDirectory(STUDIO.mesh), host = 'berlin'): Promise<TestStore> {
  const key = await openLogKey(directory)
  const writer = new HistoryWriter(directory, { name: 'w', id: host }, new CancelScope())
  const log = new SegmentLog(directory, key.peerId)
  const add = async (...names: string[]): Promise<void> => {
    for (const what of names) writer.record({ type: 'custom', what })
    await sealSpool({ writer, key, host })
  }
  return { key, writer, host, log, segment: join(log.folder, '0000000001.jsonl'), add }
}
