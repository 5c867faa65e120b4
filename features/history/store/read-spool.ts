import { readFile } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { unlessMissing } from '../../../node/files/private-files.ts'
import { spoolChecksum } from '../../../node/history/spool.ts'
import { withLineFeeds } from './history-files.ts'

/** Milliseconds for a writer to finish a record that was read half-written. */
const WRITE_MS = 50

/** Returns the JSON of the intact entries in a spool file, and the number of damaged records. */
export async function readSpool(path: string): Promise<{ lines: string[]; damaged: number }> {
  let text = await readText(path)
  if (text !== '' && !text.endsWith('\n')) {
    await delay(WRITE_MS)
    text = await readText(path)
  }
  const records = text.split('\n').filter((record) => record !== '')
  const lines = records.flatMap((record) => {
    const json = record.slice(record.indexOf(' ') + 1)
    return record === `${spoolChecksum(json)} ${json}` ? [json] : []
  })
  return { lines, damaged: records.length - lines.length }
}

async function readText(path: string): Promise<string> {
  return withLineFeeds((await unlessMissing(readFile(path))) ?? Buffer.alloc(0)).toString()
}
