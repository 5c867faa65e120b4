import { createHash, randomUUID } from 'node:crypto'
import { closeSync, mkdirSync, openSync, readSync, statSync, unlinkSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { showBytes } from '../../../node/actor/show-bytes.ts'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import type { FileEntry } from '../format/manifest.ts'
import { PIECE_BYTES, pace, piecesOf } from './pace.ts'
import { KeyFinder } from './secrets.ts'

/** The own files that one actor ships, together. More fail the start. @limit Shipping */
const MAX_OWN_BYTES = 4 * 1_024 ** 3

/** A file as it was at its first use. */
export interface Pinned extends Omit<FileEntry, 'path'> {
  readonly holdsKey: boolean
}

/** Copies of the own files, in one temporary file. It has no name, so not even a kill leaves it behind. */
export class Snapshot {
  readonly #folder: string
  readonly #signal: AbortSignal
  readonly #files = new Map<string, Pinned>()
  /** By hash. */
  readonly #offsets = new Map<string, number>()
  #descriptor: number | undefined
  #length = 0

  /** @param folder is preferred to the temporary folder, which may be in memory @param signal closes the snapshot */
  constructor(folder: string, signal: AbortSignal) {
    this.#folder = folder
    this.#signal = signal
    signal.addEventListener('abort', () => {
      if (this.#descriptor !== undefined) closeSync(this.#descriptor)
    })
  }

  /** Copies a file, unless it is pinned already. Calls must not overlap. */
  async pin(file: string): Promise<Pinned> {
    const known = this.#files.get(file)
    if (known !== undefined) return known
    const { size, mode } = statSync(file)
    if (this.#length + size > MAX_OWN_BYTES)
      throw new InvalidArgument(
        `with ${file}, the files to ship exceed ${showBytes(MAX_OWN_BYTES)} (limit MAX_OWN_BYTES): ` +
          "leave large data out with '!' in greenroom.include, and put it on the hosts",
      )
    const pinned = { ...(await this.append(piecesOf(file))), executable: isExecutable(mode) }
    this.#files.set(file, pinned)
    return pinned
  }

  /** Stores content. Calls must not overlap. */
  async append(pieces: AsyncIterable<Buffer> | Iterable<Buffer>): Promise<Pinned> {
    const [offset, hasher, keys] = [this.#length, createHash('sha256'), new KeyFinder()]
    for await (const piece of pieces) {
      hasher.update(piece)
      keys.update(piece)
      this.#write(piece)
    }
    const hash = hasher.digest('hex')
    this.#offsets.set(hash, offset)
    return { hash, size: this.#length - offset, holdsKey: keys.found }
  }

  has(hash: string): boolean {
    return this.#offsets.has(hash)
  }

  async *read({ hash, size }: Pick<FileEntry, 'hash' | 'size'>): AsyncGenerator<Buffer> {
    for (let done = 0; done < size; done += PIECE_BYTES) {
      yield this.#read(this.#offsets.get(hash)! + done, Math.min(size - done, PIECE_BYTES))
      await pace()
    }
  }

  text({ hash, size }: Pinned): string {
    return this.#read(this.#offsets.get(hash)!, size).toString()
  }

  #read(offset: number, length: number): Buffer {
    const buffer = Buffer.alloc(length)
    readSync(this.#open(), buffer, 0, length, offset)
    return buffer
  }

  #write(piece: Buffer): void {
    const descriptor = this.#open()
    for (let done = 0; done < piece.length;) done += writeSync(descriptor, piece, done, undefined, this.#length + done)
    this.#length += piece.length
  }

  #open(): number {
    this.#signal.throwIfAborted()
    try {
      this.#descriptor ??= openNameless(this.#folder)
    } catch {
      // The cache's folder may be read-only, as in a container. If the second attempt fails too, its error is thrown.
      this.#descriptor = openNameless(tmpdir())
    }
    return this.#descriptor
  }
}

export function isExecutable(mode: number): true | undefined {
  return (mode & 0o100) === 0 ? undefined : true
}

function openNameless(folder: string): number {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const file = join(folder, `greenroom-snapshot-${randomUUID()}`)
  const descriptor = openSync(file, 'wx+', 0o600)
  unlinkSync(file)
  return descriptor
}
