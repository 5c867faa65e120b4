import { once } from 'node:events'
import type { Writable } from 'node:stream'
import { CommandError, EXIT } from '../command-error.ts'
import { type Column, drawTable } from './table.ts'
import { currentIo } from '../io.ts'

/** A subcommand's output: lines, tables and JSON, with backpressure. */
export interface Output {
  /** Whether `--json` was given. */
  readonly json: boolean
  /** Aborts when the reader of stdout exits, as `head` does. */
  readonly unread: AbortSignal
  /** The terminal's width; undefined if stdout is not a terminal. */
  readonly width: number | undefined
  line(text: string): Promise<void>
  /** Prints a hint on stderr. */
  note(text: string): void
  /** Prints indented JSON. */
  document(value: unknown): Promise<void>
  /** Prints JSON on one line. */
  item(value: unknown): Promise<void>
  /** Clears the terminal. */
  clear(): void
  table<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): Promise<void>
}

const readers = new WeakMap<Writable, AbortController>()

export function openOutput(json: boolean): Output {
  const gone = watchReader()
  const { stdout, stderr } = currentIo()
  const line = async (text: string): Promise<void> => {
    if (gone.signal.aborted || stdout.write(`${text}\n`)) return
    // A failed write ends the wait. allWritten reports it.
    await once(stdout, 'drain', { signal: gone.signal }).catch(() => {})
  }
  return {
    json,
    unread: gone.signal,
    get width() {
      return stdout.columns
    },
    line,
    note: (text) => void stderr.write(`${text}\n`),
    document: async (value) => await line(JSON.stringify(value, null, 2)),
    item: async (value) => await line(JSON.stringify(value)),
    clear: () => void stdout.write('\u001b[H\u001b[2J'),
    table: async (columns, rows) => {
      for (const text of drawTable(columns, rows, stdout.columns)) await line(text)
    },
  }
}

/** Turns an error on stdout into an abort, because a closed pipe is not a failure of the command. */
export function watchReader(): AbortController {
  const { stdout } = currentIo()
  const known = readers.get(stdout)
  if (known !== undefined) return known
  const controller = new AbortController()
  stdout.on('error', (error) => controller.abort(error))
  readers.set(stdout, controller)
  return controller
}

/** Waits until all is written. @throws CommandError `NOT_WRITTEN`, as on a disk that is full */
export async function allWritten(): Promise<void> {
  await new Promise<void>((resolve) => currentIo().stdout.write('', () => resolve()))
  const { reason } = watchReader().signal as { reason?: NodeJS.ErrnoException }
  if (reason === undefined || reason.code === 'EPIPE' || reason.code === 'EIO') return
  throw new CommandError('NOT_WRITTEN', EXIT.failed, `the output cannot be written: ${reason.message}`)
}
