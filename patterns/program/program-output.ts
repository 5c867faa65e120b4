import type { Readable, Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { StringDecoder } from 'node:string_decoder'
import { stripVTControlCharacters } from 'node:util'
import { LimitExceeded } from '../../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { isClosable } from './given-streams.ts'
import type { RunProcessOptions } from './run-process-types.ts'

/** Each output of a program that `runProcess` returns. @limit Values */
const MAX_PROCESS_OUTPUT_BYTES = 64 * 1024 * 1024
/** Characters of each output that `ProcessFailed` quotes. @limit Internal */
const LAST_OUTPUT_LENGTH = 2_000

/** Reads one output of a program. The program waits while the destination does. */
export class OutputReader {
  /** All of it, unless it is streamed. */
  text = ''
  readonly #pipe: Readable
  readonly #name: 'stdout' | 'stderr'
  readonly #destination: RunProcessOptions['stdout']
  readonly #decoder = new StringDecoder()
  #last = ''
  #bytes = 0
  /** Since when it has been waiting for the pipe, by `performance.now()`. */
  #waitsSince = Infinity
  #isClosed = false

  constructor(pipe: Readable, name: 'stdout' | 'stderr', destination: RunProcessOptions['stdout']) {
    this.#pipe = pipe
    this.#name = name
    this.#destination = destination
  }

  /** Ends the writable destinations, of which both outputs may share one. */
  static async endAll(readers: readonly OutputReader[], scope: CancelScope): Promise<void> {
    const writables = new Set(readers.map((reader) => reader.#writable).filter((one) => one !== undefined))
    const ending = [...writables].filter((writable) => isClosable(writable))
    await untilCancelled(scope, Promise.all(ending.map(async (one) => await finished(one.end(), { readable: false }))))
  }

  /** Its last lines, without the codes of a terminal. Each ends with a line break. */
  get last(): string {
    const lines = stripVTControlCharacters(this.#last)
      .toWellFormed()
      .split(/[\r\n]+/)
    const shown = lines.filter((line) => line.trim() !== '')
    return shown.map((line) => `${line.replace(/[^\P{Cc}\t]/gu, '\uFFFD')}\n`).join('')
  }

  /** Resolves at the end of the pipe. After a cancel it drops the rest, so that the program can finish its clean-up. */
  async read(scope: CancelScope): Promise<void> {
    const failed = Promise.withResolvers<never>()
    this.#writable?.on('error', failed.reject)
    if (this.#writable?.errored) failed.reject(this.#writable.errored)
    try {
      await Promise.race([this.#readAll(scope), failed.promise])
    } catch (error) {
      if (!this.#isClosed) throw error
    } finally {
      if (this.#writable?.errored === null) this.#writable.off('error', failed.reject)
    }
  }

  closeIfSilent(ms: number): void {
    if (performance.now() - this.#waitsSince < ms) return
    this.#isClosed = true
    this.#pipe.destroy()
  }

  get #writable(): Writable | undefined {
    return typeof this.#destination === 'function' ? undefined : this.#destination
  }

  async #readAll(scope: CancelScope): Promise<void> {
    this.#waitsSince = performance.now()
    for await (const bytes of this.#pipe as AsyncIterable<Buffer>) {
      if (scope.cancelled) continue
      this.#waitsSince = Infinity
      await untilCancelled(scope, this.#pass(bytes, this.#decoder.write(bytes))).catch((error: unknown) => {
        if (!scope.cancelled) throw error
      })
      this.#waitsSince = performance.now()
    }
    const rest = this.#decoder.end()
    if (rest !== '' && !scope.cancelled) await this.#pass(Buffer.alloc(0), rest)
  }

  async #pass(bytes: Buffer, text: string): Promise<void> {
    const destination = this.#destination
    this.#last = (this.#last + text).slice(-LAST_OUTPUT_LENGTH)
    if (destination === undefined) this.#keep(bytes.length, text)
    else if (typeof destination !== 'function') await write(destination, bytes)
    else if (text !== '') await destination(text)
  }

  #keep(bytes: number, text: string): void {
    this.#bytes += bytes
    if (this.#bytes > MAX_PROCESS_OUTPUT_BYTES)
      throw new LimitExceeded(
        'MAX_PROCESS_OUTPUT_BYTES',
        `a program has written over ${MAX_PROCESS_OUTPUT_BYTES} bytes: stream them with the option '${this.#name}'`,
      )
    this.text += text
  }
}

async function write(writable: Writable, bytes: Buffer): Promise<void> {
  await new Promise<void>(
    (resolve, reject) => void writable.write(bytes, (error) => (error ? reject(error) : resolve())),
  )
}
