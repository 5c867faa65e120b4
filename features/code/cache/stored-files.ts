// The store's files, by content. Only the store's thread runs this, because it blocks.
import { createHash, type Hash, hash, randomUUID } from 'node:crypto'
import fs from 'node:fs'
import { join, sep } from 'node:path'
import { codeOf } from '../../../node/files/private-files.ts'
import { flushInPool } from '../../../node/files/replace-file.ts'
import type { FileEntry } from '../format/manifest.ts'
import { refusal } from '../format/read-manifest.ts'

/** What a file or folder takes on disk at least. */
export const BLOCK_BYTES = 4_096
/** Files that are remembered as verified. Beyond that, they are hashed again. @limit Internal */
const MAX_VERIFIED_FILES = 500_000

/** A file that is being received. */
export interface PartialFile {
  readonly entry: FileEntry
  readonly path: string
  readonly hash: Hash
  /** Undefined if another upload has brought the file. */
  readonly fd: number | undefined
  left: number
}

/** A file's name in the store. Hard links share their mode, so an executable is stored apart. */
export function keyOf(entry: FileEntry): string {
  return entry.executable ? `${entry.hash}x` : entry.hash
}

export function onDisk(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES
}

export class StoredFiles {
  /** What the files take on disk. */
  bytes = 0
  readonly #folder: string
  readonly #temporary: string
  /** The inodes that this process has written or hashed. A power cut can leave others with any content. */
  readonly #verified = new Map<number, { isFlushed: boolean }>()
  readonly #buffer = Buffer.allocUnsafe(256 * 1024)

  constructor(storeFolder: string) {
    this.#folder = join(storeFolder, 'files') + sep
    this.#temporary = join(storeFolder, 'tmp') + sep
  }

  /** A new path for something that is built aside. */
  aside(): string {
    return this.#temporary + randomUUID()
  }

  /** Whether the stored file, or the link to it at `path`, has this content. It is hashed if its time has changed. */
  isIntact(entry: FileEntry, path = this.#folder + keyOf(entry)): boolean {
    const stat = statOf(path)
    if (stat?.isFile() !== true || stat.size !== entry.size) return false
    if (entry.executable && process.platform !== 'win32' && (stat.mode & 0o100) === 0) return false
    const isUntouched = stat.mtimeMs === mtimeOf(entry) * 1_000
    if (isUntouched && this.#verified.has(stat.ino)) return true
    if (this.#hashOf(path) !== entry.hash) return false
    if (!isUntouched) fs.utimesSync(path, mtimeOf(entry), mtimeOf(entry))
    this.#trust(stat.ino)
    return true
  }

  /** Stores a file whose bytes came at once. That needs no rename, which would take a third of the time. */
  add(entry: FileEntry, bytes: Uint8Array): void {
    checkHash(entry, hash('sha256', bytes))
    const stored = this.#folder + keyOf(entry)
    let fd: number
    try {
      fd = fs.openSync(stored, 'wx', modeOf(entry))
    } catch (error) {
      if (codeOf(error) !== 'EEXIST') throw error
      if (this.#vacate(entry)) this.add(entry, bytes)
      return
    }
    try {
      writeAll(fd, bytes)
      this.#seal(entry, fd, stored)
    } finally {
      fs.closeSync(fd)
    }
    this.bytes += onDisk(entry.size)
  }

  begin(entry: FileEntry): PartialFile {
    const path = this.aside()
    const fd = this.isIntact(entry) ? undefined : fs.openSync(path, 'wx', modeOf(entry))
    return { entry, path, hash: createHash('sha256'), fd, left: entry.size }
  }

  /** After the last byte it stores the file, which must still be discarded. */
  append(file: PartialFile, bytes: Uint8Array): void {
    const { entry, fd, path } = file
    if (fd !== undefined) writeAll(fd, bytes)
    file.hash.update(bytes)
    file.left -= bytes.length
    if (file.left > 0) return
    checkHash(entry, file.hash.digest('hex'))
    if (fd === undefined || !this.#vacate(entry)) return
    this.#seal(entry, fd, path)
    fs.renameSync(path, this.#folder + keyOf(entry))
    this.bytes += onDisk(entry.size)
  }

  discard(file: PartialFile): void {
    if (file.fd !== undefined) fs.closeSync(file.fd)
    fs.rmSync(file.path, { force: true })
  }

  link(entry: FileEntry, path: string): void {
    const stored = this.#folder + keyOf(entry)
    try {
      fs.linkSync(stored, path)
    } catch (error) {
      if (codeOf(error) !== 'EMLINK') throw error
      // A file has at most 1,024 links on NTFS, and 65,000 on ext4. Further ones go to a copy.
      fs.copyFileSync(stored, path, fs.constants.COPYFILE_EXCL)
      fs.utimesSync(path, mtimeOf(entry), mtimeOf(entry))
      fs.unlinkSync(stored)
      fs.linkSync(path, stored)
      // Its inode may have the number of a removed file.
      this.#verified.delete(fs.lstatSync(path).ino)
    }
  }

  /** Writes the stored file that `path` links through to the disk, once for all its links. */
  async flush(path: string): Promise<void> {
    const known = this.#verified.get(fs.lstatSync(path).ino) ?? { isFlushed: false }
    if (!known.isFlushed) await flushInPool(path)
    known.isFlushed = true
  }

  /** Removes the files that no tree links, among `keys` or else among all, which it then counts anew. */
  sweep(isNeeded: (key: string) => boolean, keys?: Iterable<string>): void {
    if (keys === undefined) this.bytes = 0
    for (const key of keys ?? fs.readdirSync(this.#folder)) {
      const stat = statOf(this.#folder + key)
      if (stat === undefined) continue
      if (keys === undefined) this.bytes += onDisk(stat.size)
      if (stat.nlink > 1 || isNeeded(key)) continue
      fs.rmSync(this.#folder + key, { recursive: true })
      this.#verified.delete(stat.ino)
      this.bytes -= onDisk(stat.size)
    }
  }

  /** Removes a damaged stored file. Returns false for an intact one, which another upload has brought meanwhile. */
  #vacate(entry: FileEntry): boolean {
    const stored = this.#folder + keyOf(entry)
    if (statOf(stored) === undefined) return true
    if (this.isIntact(entry)) return false
    fs.rmSync(stored, { recursive: true })
    this.bytes -= onDisk(entry.size)
    return true
  }

  #seal(entry: FileEntry, fd: number, path: string): void {
    // `--permission` disables `futimes`.
    fs.utimesSync(path, mtimeOf(entry), mtimeOf(entry))
    this.#trust(fs.fstatSync(fd).ino)
  }

  #trust(inode: number): void {
    if (this.#verified.size >= MAX_VERIFIED_FILES) this.#verified.clear()
    this.#verified.set(inode, { isFlushed: false })
  }

  #hashOf(path: string): string {
    const content = createHash('sha256')
    const fd = fs.openSync(path, 'r')
    try {
      for (;;) {
        const length = fs.readSync(fd, this.#buffer)
        if (length === 0) break
        content.update(this.#buffer.subarray(0, length))
      }
    } finally {
      fs.closeSync(fd)
    }
    return content.digest('hex')
  }
}

/** Undefined if nothing is there. */
export function statOf(path: string): fs.Stats | undefined {
  try {
    return fs.lstatSync(path, { throwIfNoEntry: false })
  } catch (error) {
    if (codeOf(error) === 'ENOTDIR') return undefined
    throw error
  }
}

/**
 * A time between 2001 and 2010, in seconds, which any write changes. It depends on the content, because web servers and
 * caches take files of equal size and time to be equal.
 */
function mtimeOf(entry: FileEntry): number {
  return 1_000_000_000 + Number.parseInt(entry.hash.slice(0, 7), 16)
}

function modeOf({ executable }: FileEntry): number {
  return executable ? 0o555 : 0o444
}

function checkHash(entry: FileEntry, found: string): void {
  if (found !== entry.hash)
    throw refusal(`'${entry.path}' does not have the hash in its manifest: if it was edited, run the program again`)
}

function writeAll(fd: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += fs.writeSync(fd, bytes, at)
}
