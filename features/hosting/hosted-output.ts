import type { Readable } from 'node:stream'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { OUTPUT_REST_MS } from '../../nursery/process/actor-output.ts'
import { MAX_OUTPUT_PIECE } from '../../nursery/placement/spawn-protocol.ts'

/**
 * Bytes of a hosted actor's output that are kept while its owner is disconnected. More are dropped and counted.
 * @limit Internal
 */
export const MAX_HELD_OUTPUT = 256 * 1024

/** A destination for output. `drained` is set while it is full. */
export interface OutputSink {
  send(fd: 1 | 2, bytes: Uint8Array): void
  readonly drained: Promise<void> | undefined
}

/** Forwards a hosted actor's output to its owner. A disconnected owner never blocks the actor. */
export class HostedOutput {
  readonly #held: [fd: 1 | 2, bytes: Uint8Array][] = []
  readonly #sources: readonly Readable[]
  readonly #ended: Promise<void>
  #heldBytes = 0
  #lostBytes = 0
  #sink: OutputSink | undefined
  #paused = false

  constructor(stdout: Readable, stderr: Readable) {
    this.#sources = [stdout, stderr]
    this.#ended = Promise.all([this.#read(stdout, 1), this.#read(stderr, 2)]).then(() => {})
  }

  /** Sends buffered and future output to the sink. Without a sink, output is buffered. */
  setSink(sink: OutputSink | undefined): void {
    this.#sink = sink
    if (sink === undefined) return this.#resume()
    for (const [fd, bytes] of this.#held.splice(0)) sink.send(fd, bytes)
    if (this.#lostBytes > 0)
      sink.send(2, Buffer.from(`\n${this.#lostBytes} bytes of output were lost while the owner was unreachable\n`))
    this.#heldBytes = 0
    this.#lostBytes = 0
  }

  /** Waits up to {@link OUTPUT_REST_MS} for the remaining output, then closes the pipes. */
  async rest(): Promise<void> {
    await waitAtMost(OUTPUT_REST_MS, this.#ended)
    for (const source of this.#sources) source.destroy()
  }

  async #read(source: Readable, fd: 1 | 2): Promise<void> {
    const ended = Promise.withResolvers<void>()
    source.on('data', (bytes: Buffer) => {
      for (let at = 0; at < bytes.byteLength; at += MAX_OUTPUT_PIECE)
        this.#pass(fd, bytes.subarray(at, at + MAX_OUTPUT_PIECE))
    })
    source.on('error', () => {})
    source.once('close', ended.resolve)
    await ended.promise
  }

  #pass(fd: 1 | 2, bytes: Uint8Array): void {
    if (this.#sink === undefined) {
      if (this.#heldBytes + bytes.byteLength > MAX_HELD_OUTPUT) this.#lostBytes += bytes.byteLength
      else {
        this.#held.push([fd, bytes])
        this.#heldBytes += bytes.byteLength
      }
      return
    }
    this.#sink.send(fd, bytes)
    const { drained } = this.#sink
    if (drained === undefined || this.#paused) return
    this.#paused = true
    for (const source of this.#sources) source.pause()
    void drained.then(() => this.#resume())
  }

  #resume(): void {
    if (!this.#paused) return
    this.#paused = false
    for (const source of this.#sources) source.resume()
  }
}
