import type { Readable } from 'node:stream'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { visible } from '../../node/actor/safe-text.ts'
import { type Priority, withPriority } from '../../node/actor/journal.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { StartMethod } from '../events/start-method.ts'

/**
 * Where an actor's stdout and stderr go: to this process's streams (`inherit`), there with the actor's name before each
 * line (`prefix`), or to the log (`log`).
 */
export type ActorStdio = (typeof STDIO)[number]
export const STDIO = ['inherit', 'prefix', 'log'] as const

/** Characters per output line. Longer lines are split. @limit Internal */
export const MAX_OUTPUT_LINE = 64 * 1024

/**
 * An exited process's pipes are closed after this much silence, because its subprocesses may hold them open.
 * @limit Internal
 */
export const OUTPUT_REST_MS = 250

/** @throws InvalidArgument if output is redirected for a warm process, which is already running */
export function checkStdio(stdio: ActorStdio, method: StartMethod): void {
  if (method === 'warm' && stdio !== 'inherit')
    throw new InvalidArgument(
      `stdio '${stdio}' cannot be applied to a warm process, which is already running: use startMethod 'process'`,
    )
}

/** Gets a copy of the lines that an actor writes to stdout (1) or stderr (2). */
export type OutputListener = (fd: 1 | 2, lines: readonly string[]) => void

/** Forwards an actor's output line by line, with backpressure. Resolves when all of it is written. @param filter edits each line first */
export async function passOutput(
  name: string,
  stdio: 'prefix' | 'log',
  stdout: Readable,
  stderr: Readable,
  onOutput?: OutputListener,
  filter?: (line: string) => string,
): Promise<void> {
  const log = areaLog('output')
  const prefix = `[${visible(name)}]`
  const plain = (line: string): string => `${prefix} ${line}\n`
  const asError = (line: string): string => withPriority(levelOf(line), plain(line))
  const to = (stream: NodeJS.WriteStream, format: (line: string) => string) => async (lines: string[]) => {
    const text = lines.map(format).join('')
    await new Promise<void>((left) => void stream.write(text, () => left()))
  }
  const [pass, passError] =
    stdio === 'log'
      ? [each((line) => log.info(`${name}: ${line}`)), each((line) => log.warn(`${name}: ${line}`))]
      : [to(process.stdout, plain), to(process.stderr, asError)]
  const copying =
    (fd: 1 | 2, next: Pass): Pass =>
    async (written) => {
      const lines = filter === undefined ? written : written.map(filter)
      onOutput?.(fd, lines)
      await next(lines)
    }
  await Promise.all([passLines(stdout, copying(1, pass)), passLines(stderr, copying(2, passError))])
}

/** A line on stderr is a warning, unless it is an entry of the actor's own log. */
function levelOf(line: string): Priority {
  const [, level = 'warn'] = /^\d\d:\d\d:\d\d\.\d{3} (TRACE|DEBUG|INFO|ERROR) /.exec(line) ?? []
  return level.toLowerCase() as Priority
}

type Pass = (lines: string[]) => Promise<void>

function each(write: (line: string) => void): Pass {
  return async (lines) => lines.forEach(write)
}

/** Reads a stream to its end, and waits for `pass` after each batch of lines. */
export async function passLines(stream: Readable, pass: Pass): Promise<void> {
  let rest = ''
  stream.setEncoding('utf8')
  try {
    for await (const text of stream) {
      const lines = (rest + text).split('\n')
      rest = lines.pop() ?? ''
      for (; rest.length >= MAX_OUTPUT_LINE; rest = rest.slice(MAX_OUTPUT_LINE))
        lines.push(rest.slice(0, MAX_OUTPUT_LINE))
      if (lines.length > 0) await pass(lines)
    }
  } catch {
    // Treat a broken pipe as the end of the output.
  }
  if (rest !== '') await pass([rest])
}
