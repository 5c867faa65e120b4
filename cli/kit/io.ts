import { AsyncLocalStorage } from 'node:async_hooks'
import type { Readable, Writable } from 'node:stream'

/**
 * The parts of `process` that a subcommand uses. A test passes its own, and so needs no process.
 *
 * Subcommands that take over the process or its terminal, such as `up`, `run` and `watch`, use `process` itself.
 */
export interface Io {
  readonly stdin: Readable & { readonly isTTY?: boolean }
  readonly stdout: Writable & { readonly isTTY?: boolean; readonly columns?: number; readonly fd?: number }
  readonly stderr: Writable
  /** The command's own variables. The library reads its variables, such as `XDG_STATE_HOME`, from `process.env`. */
  readonly env: Readonly<Record<string, string | undefined>>
  readonly argv: readonly string[]
  /** The command line that process lists show. */
  title: string
  on(signal: NodeJS.Signals, listener: NodeJS.SignalsListener): unknown
  off(signal: NodeJS.Signals, listener: NodeJS.SignalsListener): unknown
  /** Ends the command without waiting for its clean-up. */
  exit(code: number): void
}

const ambient = new AsyncLocalStorage<Io>()

/** The streams, environment and signals of the running command. */
export function currentIo(): Io {
  return ambient.getStore() ?? process
}

/** Runs `body`, and all that it starts, with `io` as {@link currentIo}. */
export function withIo<T>(io: Io, body: () => T): T {
  return ambient.run(io, body)
}
