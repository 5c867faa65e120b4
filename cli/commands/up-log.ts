import { copyFileSync, fstatSync, ftruncateSync, truncateSync, writeFileSync } from 'node:fs'
import { describeError } from '../../node/errors/errors.ts'
import { MAX_ROOT_LOG_BYTES, rotatedLog } from '../../startup/root/resident-root-log.ts'

/** Tells a detached root which file its stdout and stderr append to. */
export const LOG_VARIABLE = 'GREENROOM_DETACHED_LOG'
const STDOUT_FD = 1

/** In a detached root, rotates the log from now on, and keeps a failed write from becoming an error. */
export function rotateLogIfDetached(): void {
  const file = process.env[LOG_VARIABLE]
  if (file === undefined) return
  // Its children have other outputs.
  delete process.env[LOG_VARIABLE]
  const log = new RotatingLog(file)
  for (const stream of [process.stdout, process.stderr]) {
    stream._write = (chunk: Buffer, _encoding, done): void => {
      log.write(chunk)
      done()
    }
  }
}

/**
 * Checks the size before each write, so the bound holds at any rate.
 *
 * It rotates by copying and truncating. Node cannot reopen its standard descriptors, so after a rename the report of a
 * crash would go to the old file.
 */
class RotatingLog {
  readonly #file: string
  #lostBytes = 0
  #lastError: unknown

  constructor(file: string) {
    this.#file = file
  }

  write(chunk: Buffer): void {
    try {
      const { size } = fstatSync(STDOUT_FD)
      if (size > 0 && size + chunk.length > MAX_ROOT_LOG_BYTES) this.#rotate(size)
      if (this.#lostBytes > 0) this.#reportLoss()
      writeFileSync(STDOUT_FD, chunk)
    } catch (error) {
      this.#countLoss(chunk.length, error)
    }
  }

  #rotate(size: number): void {
    try {
      copyFileSync(this.#file, rotatedLog(this.#file))
    } catch (error) {
      this.#countLoss(size, error)
    }
    // The descriptor also reaches a file that was deleted, but Windows lets it only append.
    if (process.platform === 'win32') truncateSync(this.#file)
    else ftruncateSync(STDOUT_FD)
  }

  #countLoss(bytes: number, error: unknown): void {
    this.#lostBytes += bytes
    this.#lastError = error
  }

  #reportLoss(): void {
    // The last write may have ended within a line.
    writeFileSync(
      STDOUT_FD,
      `\nup to ${this.#lostBytes} bytes of this log were lost: ${describeError(this.#lastError)}\n`,
    )
    this.#lostBytes = 0
  }
}
