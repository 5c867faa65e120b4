import type { WriteStream } from 'node:tty'
import { CommandError } from '../command-error.ts'
import { EXIT } from '../exit-code.ts'
import { type Column, drawTable } from './table.ts'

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

let unread: AbortController | undefined

export function openOutput(json: boolean): Output {
  const gone = watchReader()
  const { stdout } = process
  const line = async (text: string): Promise<void> => {
    if (gone.signal.aborted || stdout.write(`${text}\n`)) return
    await drained(gone.signal)
  }
  return {
    json,
    unread: gone.signal,
    get width() {
      return (stdout as Partial<WriteStream>).columns
    },
    line,
    note: (text) => void process.stderr.write(`${text}\n`),
    document: async (value) => await line(JSON.stringify(value, null, 2)),
    item: async (value) => await line(JSON.stringify(value)),
    clear: () => void stdout.write('\u001b[H\u001b[2J'),
    table: async (columns, rows) => {
      for (const text of drawTable(columns, rows, (stdout as Partial<WriteStream>).columns)) await line(text)
    },
  }
}

/** Turns an error on stdout into an abort, because a closed pipe is not a failure of the command. */
export function watchReader(): AbortController {
  if (unread !== undefined) return unread
  const controller = new AbortController()
  process.stdout.on('error', (error) => controller.abort(error))
  return (unread = controller)
}

/** Waits until all is written. @throws CommandError `NOT_WRITTEN`, as on a disk that is full */
export async function allWritten(): Promise<void> {
  await new Promise<void>((resolve) => process.stdout.write('', () => resolve()))
  const { reason } = watchReader().signal as { reason?: NodeJS.ErrnoException }
  if (reason === undefined || reason.code === 'EPIPE' || reason.code === 'EIO') return
  throw new CommandError('NOT_WRITTEN', EXIT.failed, `the output cannot be written: ${reason.message}`)
}

async function drained(signal: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  process.stdout.once('drain', resolve)
  const onAbort = (): void => resolve()
  signal.addEventListener('abort', onAbort)
  await promise
  signal.removeEventListener('abort', onAbort)
  process.stdout.removeListener('drain', resolve)
}
