// A parent sends tiny tasks to a local child in batches. The child appends each result to a file that both have open,
// then reads a stop flag there before it starts the next task. So after setting the flag, the parent knows exactly which
// tasks have ended and which will never start, even if the child is blocked or dead. A reply for each task would cost
// ten times as much.
//
// The file holds one byte for the flag, then each result behind its length as a 32-bit number.
import { randomUUID } from 'node:crypto'
import { closeSync, existsSync, fstatSync, ftruncateSync, openSync, readSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/**
 * Bytes of results in one batch. A result that does not fit ends the batch and travels in its reply.
 * @limit Internal
 */
const MAX_JOURNAL_BYTES = 256 * 1024

const FLAG_BYTES = 1
const LENGTH_BYTES = 4
const GO = Uint8Array.of(0)
const STOP = Uint8Array.of(1)
/** Files in this folder stay in memory. */
const MEMORY_FOLDER = '/dev/shm'

/** The parent's side. */
export class JournalReader {
  readonly #fd: number
  #position = FLAG_BYTES

  private constructor(fd: number) {
    this.#fd = fd
  }

  /** Creates the file, lets the child open it through `share`, and then removes its name. */
  static async create(share: (path: string) => Promise<unknown>): Promise<JournalReader> {
    const path = join(existsSync(MEMORY_FOLDER) ? MEMORY_FOLDER : tmpdir(), `greenroom-batch-${randomUUID()}`)
    const journal = new JournalReader(openSync(path, 'wx+', 0o600))
    try {
      journal.reset()
      await share(path)
      return journal
    } catch (error) {
      journal.close()
      throw error
    } finally {
      rmSync(path, { force: true })
    }
  }

  /** Prepares for the next batch. The child must not be running one. */
  reset(): void {
    writeSync(this.#fd, GO, 0, FLAG_BYTES, 0)
    ftruncateSync(this.#fd, FLAG_BYTES)
    this.#position = FLAG_BYTES
  }

  /** Returns the results since the last call. Of the remaining tasks, only the first can have started or will start. */
  stopAndRead(): Uint8Array[] {
    writeSync(this.#fd, STOP, 0, FLAG_BYTES, 0)
    const bytes = Buffer.alloc(fstatSync(this.#fd).size - this.#position)
    const length = readSync(this.#fd, bytes, 0, bytes.length, this.#position)
    const results: Uint8Array[] = []
    let start = 0
    while (start + LENGTH_BYTES <= length) {
      const end = start + LENGTH_BYTES + bytes.readUInt32LE(start)
      if (end > length) break
      results.push(bytes.subarray(start + LENGTH_BYTES, end))
      start = end
    }
    this.#position += start
    return results
  }

  close(): void {
    closeSync(this.#fd)
  }
}

/** The child's side. The file stays open until the child's process or thread ends. */
export class JournalWriter {
  readonly #fd: number
  readonly #buffer = Buffer.allocUnsafe(MAX_JOURNAL_BYTES)
  #position = FLAG_BYTES

  constructor(path: string) {
    this.#fd = openSync(path, 'r+')
  }

  beginBatch(): void {
    this.#position = FLAG_BYTES
  }

  /** Returns false if the result does not fit, in which case the batch must end. */
  append(result: Uint8Array): boolean {
    const size = LENGTH_BYTES + result.length
    if (this.#position + size > MAX_JOURNAL_BYTES) return false
    this.#buffer.writeUInt32LE(result.length)
    this.#buffer.set(result, LENGTH_BYTES)
    try {
      if (writeSync(this.#fd, this.#buffer, 0, size, this.#position) < size) return false
    } catch {
      // The file system is full.
      return false
    }
    this.#position += size
    return true
  }

  isStopped(): boolean {
    readSync(this.#fd, this.#buffer, 0, FLAG_BYTES, 0)
    return this.#buffer[0] !== GO[0]
  }
}
