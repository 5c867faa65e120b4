import { existsSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { renameOver, unlessMissing } from '../../../node/files/private-files.ts'
import type { HistoryWriter } from '../../../node/history/history-writer.ts'
import { appendToSpool, LOST_FILE, SEALING_FILE, SPOOL_FILE, spoolChecksum } from '../../../node/history/spool.ts'
import type { Identity } from '../../../node/network/security/identity.ts'
import { headOf, openBatch, sealBatch } from './batch.ts'
import { withLineFeeds } from './history-files.ts'
import { SegmentLog, withLogLock } from './segment-log.ts'
import { syncSpool } from './sync-spool.ts'

/** A machine's own history log, for each mesh. Beyond that, the oldest segments are deleted. @limit Internal */
const MAX_LOG_BYTES = 64 * 1024 * 1024
const MAX_BATCH_ENTRIES = 100
const MAX_BATCH_CHARACTERS = 64 * 1024

export const LOST_ENTRIES = 'entries could not be written, because the disk or the spool was full'
export const DAMAGED_RECORDS = 'records were torn or damaged before they were sealed'
/** Milliseconds for a writer to finish a record that was read half-written. */
const WRITE_MS = 50

const SIGHTINGS: ReadonlySet<unknown> = new Set(['up', 'suspected', 'refuted'])

export interface Sealer {
  readonly writer: HistoryWriter
  readonly key: Identity
  /** The machine's name. */
  readonly host: string
  readonly maxBytes?: number
}

/**
 * Moves the host's spooled entries to its signed log. Any root may do so; it does nothing while another does. After a
 * crash at any point the next call repeats the work, which at worst stores entries twice.
 */
export async function sealSpool(sealer: Sealer): Promise<void> {
  const { directory } = sealer.writer
  if (![SPOOL_FILE, SEALING_FILE, LOST_FILE].some((name) => existsSync(join(directory, name)))) return
  const log = new SegmentLog(directory, sealer.key.peerId)
  const sealing = join(directory, SEALING_FILE)
  await withLogLock(log.folder, async () => {
    if (existsSync(sealing)) await sealFile(sealing, log, sealer)
    await unlessMissing(renameOver(join(directory, SPOOL_FILE), sealing))
    await sealFile(sealing, log, sealer)
  })
}

/** Whether anything waits to be sealed, other than the entries that every host records about other roots. */
export async function hasUrgentEntries(directory: string): Promise<boolean> {
  const exists = (name: string): boolean => existsSync(join(directory, name))
  if (exists(SEALING_FILE) || exists(LOST_FILE)) return true
  if (!exists(SPOOL_FILE)) return false
  const { lines, damaged } = await readSpool(join(directory, SPOOL_FILE))
  return damaged > 0 || lines.some((line) => !SIGHTINGS.has((JSON.parse(line) as { type?: unknown }).type))
}

async function sealFile(path: string, log: SegmentLog, sealer: Sealer): Promise<void> {
  const { writer, key, host, maxBytes = MAX_LOG_BYTES } = sealer
  const gap = (why: string, count?: number): string =>
    JSON.stringify(writer.stamp({ type: 'gap', why, data: { count } }))
  let end = await log.recover(async (tail) => {
    const whole = openBatch(tail, log.id)?.lines.filter((line) => line !== undefined) ?? []
    for (const line of [...whole, gap('the log ended in a torn batch')]) appendToSpool(path, line, Infinity)
    await syncSpool(writer.directory)
  })
  const { lines, damaged } = await readSpool(path)
  const lost = join(writer.directory, LOST_FILE)
  const hasLost = existsSync(lost)
  if (hasLost) lines.push(gap(LOST_ENTRIES))
  if (damaged > 0) lines.push(gap(DAMAGED_RECORDS, damaged))
  for (const group of inGroups([...new Set(lines)].sort())) {
    const batch = sealBatch(group, end, host, key)
    if (await log.append(batch)) await log.trim(maxBytes)
    end = { head: headOf(batch), next: end.next + group.length }
  }
  await rm(path, { force: true })
  if (hasLost) await rm(lost, { force: true })
}

function* inGroups(lines: readonly string[]): Generator<string[]> {
  let group: string[] = []
  let characters = 0
  for (const line of lines) {
    group.push(line)
    characters += line.length
    if (group.length < MAX_BATCH_ENTRIES && characters < MAX_BATCH_CHARACTERS) continue
    yield group
    group = []
    characters = 0
  }
  if (group.length > 0) yield group
}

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
