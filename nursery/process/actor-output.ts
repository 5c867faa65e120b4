import type { Readable } from 'node:stream'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { visible } from '../../node/actor/escape-controls.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { StartMethod } from '../events/start-method.ts'

/**
 * Where what an actor writes goes: to this process's own streams as it is, there with its name before each line, or
 * to the log.
 */
export type ActorStdio = (typeof STDIO)[number]
export const STDIO = ['inherit', 'prefix', 'log'] as const

/** Characters of one line; a longer one is cut into several. */
export const MAX_OUTPUT_LINE = 64 * 1024

/** Milliseconds without output after which that of a process that has ended is over: what it had started may hold its pipes. */
export const OUTPUT_REST_MS = 250

/** @throws InvalidArgument when the process has started already */
export function checkStdio(stdio: ActorStdio, method: StartMethod): void {
  if (method === 'warm' && stdio !== 'inherit')
    throw new InvalidArgument(
      `stdio '${stdio}' is set when a process starts, a warm one has started: use startMethod 'process'`,
    )
}

/** Passes on what an actor writes, line by line, as fast as that is taken; resolves when all of it has left. */
export async function passOutput(
  name: string,
  stdio: 'prefix' | 'log',
  stdout: Readable,
  stderr: Readable,
): Promise<void> {
  const log = areaLog('output')
  const prefix = `[${visible(name)}]`
  const to = (stream: NodeJS.WriteStream) => async (lines: string[]) => {
    const text = lines.map((line) => `${prefix} ${line}\n`).join('')
    await new Promise<void>((left) => void stream.write(text, () => left()))
  }
  const [pass, passError] =
    stdio === 'log'
      ? [each((line) => log.info(`${name}: ${line}`)), each((line) => log.warn(`${name}: ${line}`))]
      : [to(process.stdout), to(process.stderr)]
  await Promise.all([passLines(stdout, pass), passLines(stderr, passError)])
}

type Pass = (lines: string[]) => Promise<void>

function each(write: (line: string) => void): Pass {
  return async (lines) => lines.forEach(write)
}

async function passLines(stream: Readable, pass: Pass): Promise<void> {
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
    // it broke off: what has come is all there is
  }
  if (rest !== '') await pass([rest])
}
