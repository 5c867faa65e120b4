import type { Writable } from 'node:stream'
import type { Milliseconds } from '../../node/scopes/times.ts'

/** Options for `runProcess`. */
export interface RunProcessOptions {
  /** The program's standard input, which is then closed. A `Readable` works too, and is closed at the end. Default: it is empty. */
  readonly input?: string | Uint8Array | AsyncIterable<string | Uint8Array> | undefined
  /**
   * Streams its standard output, which is then not returned. A function gets each piece as text, and is awaited. A `Writable`
   * gets the bytes, and is ended after a success. After a failure or a cancel it is destroyed with the error. `process.stdout`
   * and `process.stderr` stay open. Default: up to 64 MiB are returned.
   */
  readonly stdout?: ((text: string) => unknown) | Writable | undefined
  /** The same for its standard error. Default: up to 64 MiB are returned. */
  readonly stderr?: ((text: string) => unknown) | Writable | undefined
  /** Its working directory. Default: that of this process. */
  readonly cwd?: string | URL | undefined
  /** Variables to add to those of this process. `undefined` removes one. Default: none. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** Milliseconds from SIGTERM to SIGKILL after a cancel, for the program and all its descendants. Default: 2,000. */
  readonly graceMs?: Milliseconds | undefined
}

/** What a program has written, as UTF-8. An output that was streamed is empty here. */
export interface ProcessOutput {
  readonly stdout: string
  readonly stderr: string
}
