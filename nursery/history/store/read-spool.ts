import { readFile } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { spoolChecksum } from '../../../node/history/spool.ts'
import { unlessMissing } from './history-files.ts'

/** Milliseconds for a writer to finish a record that was read half-written. */
const WRITE_MS = 50

/** Returns the JSON of the intact entries in a spool file, and the number of damaged records. */
export async function readSpool(path: string): Promise<{ lines: string[]; damaged: number }> {
  let text = (await unlessMissing(readFile(path, 'utf8'))) ?? ''
  if (text !== '' && !text.endsWith('\n')) {
    await delay(WRITE_MS)
    text = (await unlessMissing(readFile(path, 'utf8'))) ?? ''
  }
  const records = text.split('\n').filter((record) => record !== '')
  const lines = records.flatMap((record) => {
    const json = record.slice(record.indexOf(' ') + 1)
    return record === `${spoolChecksum(json)} ${json}` ? [json] : []
  })
  return { lines, damaged: records.length - lines.length }
}
