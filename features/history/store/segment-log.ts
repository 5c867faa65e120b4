import { hash } from 'node:crypto'
import { open, readFile, rm, stat, truncate } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  clearTemporaryFiles,
  canFlush,
  flushFile,
  namesIn,
  replacePrivateFile,
  syncDirectory,
  unlessMissing,
} from '../../../node/files/private-files.ts'
import { lockForProcess } from '../../../node/files/process-lock.ts'
import { pidScope } from '../../../node/system/platform.ts'
import { type ChainEnd, EMPTY_CHAIN, headOf, openBatch, splitBatches, untornLength } from './batch.ts'
import { makeDirectory, withLineFeeds } from './history-files.ts'

/**
 * One segment of a history log. A log is trimmed when a segment begins, so it may exceed its limit by one segment.
 * @limit Internal
 */
// A segment of this size takes no more batches. It is the unit of reading and of deleting.
export const SEGMENT_BYTES = 512 * 1024
const SEGMENT_NAME = /^\d{10}\.jsonl$/

/** Milliseconds after which the lock of another boot or container is stale. Its pid means nothing here. */
const FOREIGN_LOCK_MS = 60_000

/** Folders that this process is locking or has locked. */
const busy = new Set<string>()

export interface SegmentFile {
  readonly name: string
  readonly size: number
  readonly changedAt: number
}

export function isSegmentName(name: unknown): name is string {
  return typeof name === 'string' && SEGMENT_NAME.test(name)
}

/** The files of one host's log, or of a copy of it. Hold the folder's lock while you change them. */
export class SegmentLog {
  /** The peer id of the key that signs it. */
  readonly id: string
  readonly folder: string

  constructor(directory: string, id: string) {
    this.id = id
    this.folder = join(directory, 'logs', id)
  }

  /** Oldest first. */
  async names(): Promise<string[]> {
    return (await namesIn(this.folder)).filter(isSegmentName).sort()
  }

  async file(name: string): Promise<SegmentFile | undefined> {
    const file = await unlessMissing(stat(join(this.folder, name)))
    return file && { name, size: file.size, changedAt: file.ctimeMs }
  }

  async files(): Promise<SegmentFile[]> {
    const files = await Promise.all((await this.names()).map((name) => this.file(name)))
    return files.filter((file) => file !== undefined)
  }

  async newest(): Promise<SegmentFile | undefined> {
    const name = (await this.names()).at(-1)
    return name === undefined ? undefined : await this.file(name)
  }

  /** Empty if the segment has been deleted. */
  async read(name: string): Promise<Buffer> {
    return withLineFeeds(await this.#readStored(name))
  }

  async #readStored(name: string): Promise<Buffer> {
    return (await unlessMissing(readFile(join(this.folder, name)))) ?? Buffer.alloc(0)
  }

  /**
   * Cuts off a torn tail, and returns the end of the chain.
   *
   * @param onTorn receives the tail before it is cut
   */
  async recover(onTorn?: (tail: Buffer) => Promise<void>): Promise<ChainEnd> {
    for (const name of (await this.names()).reverse()) {
      const stored = await this.#readStored(name)
      const segment = withLineFeeds(stored)
      if (segment.length < stored.length) await replacePrivateFile(join(this.folder, name), segment)
      const length = untornLength(segment)
      if (length < segment.length) {
        await onTorn?.(segment.subarray(length))
        await truncate(join(this.folder, name), length)
      }
      for (const bytes of splitBatches(segment.subarray(0, length)).reverse()) {
        const seal = openBatch(bytes, this.id)?.seal
        if (seal !== undefined) return { head: headOf(bytes), next: seal.first + seal.hashes.length }
      }
    }
    return EMPTY_CHAIN
  }

  /** Appends whole batches and flushes them to disk. Returns whether it began a segment. */
  async append(batches: Buffer): Promise<boolean> {
    const last = await this.newest()
    const isNew = last === undefined || last.size >= SEGMENT_BYTES
    const index = Number.parseInt(last?.name ?? '0', 10) + (isNew ? 1 : 0)
    const path = join(this.folder, `${String(index).padStart(10, '0')}.jsonl`)
    const file = await open(path, canFlush ? 'a' : 'as', 0o600)
    try {
      await file.appendFile(batches)
      await flushFile(file, 'data')
    } catch (error) {
      await truncate(path, isNew ? 0 : last.size)
      throw error
    } finally {
      await file.close()
    }
    if (isNew) await syncDirectory(this.folder)
    if (last === undefined) await syncDirectory(dirname(this.folder))
    return isNew
  }

  /** Deletes the oldest segments until the rest fit. The newest stays, because the chain continues from it. */
  async trim(maxBytes: number): Promise<void> {
    const files = await this.files()
    let bytes = sizeOf(files)
    for (const { name, size } of files.slice(0, -1)) {
      if (bytes <= maxBytes) return
      await rm(join(this.folder, name), { force: true })
      bytes -= size
    }
  }
}

export function sizeOf(files: readonly SegmentFile[]): number {
  return files.reduce((sum, { size }) => sum + size, 0)
}

/** Runs `body` as the only writer of a log's folder. Returns undefined at once if there is another. */
export async function withLogLock<T>(folder: string, body: () => Promise<T>): Promise<T | undefined> {
  if (busy.has(folder)) return undefined
  busy.add(folder)
  try {
    await makeDirectory(folder)
    const name = `lock-${hash('sha256', pidScope()).slice(0, 16)}`
    const lock = await lockForProcess(join(folder, name))
    if (typeof lock === 'number') return undefined
    try {
      return (await hasForeignLock(folder, name)) || !(await lock.isHeld()) ? undefined : await body()
    } finally {
      await lock.release()
    }
  } finally {
    busy.delete(folder)
  }
}

async function hasForeignLock(folder: string, own: string): Promise<boolean> {
  const names = await namesIn(folder)
  for (const name of names.filter((one) => one.startsWith('lock-') && one !== own)) {
    const file = await unlessMissing(stat(join(folder, name)))
    if (file === undefined) continue
    if (Math.abs(Date.now() - file.mtimeMs) < FOREIGN_LOCK_MS) return true
    await rm(join(folder, name), { force: true })
  }
  await clearTemporaryFiles(folder, names)
  return false
}
