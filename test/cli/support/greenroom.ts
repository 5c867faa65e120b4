import { EventEmitter } from 'node:events'
import { createInterface } from 'node:readline'
import { PassThrough } from 'node:stream'
import { finished } from 'node:stream/promises'
import { onTestFinished } from 'vitest'
import { main } from '../../../cli/main.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { eventually } from '../../support/eventually.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { within } from '../../support/within.ts'

const command = new URL('../../../cli/index.ts', import.meta.url)

/** These become the process's actor, act as the one that it has, or signal other processes. */
const NEEDS_PROCESS = new Set(['up', 'leave', 'run', 'nng', 'ban', 'unban', 'rotate', 'grant', 'revoke', 'debug'])

export interface Ran {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/** A command that runs in the test's process. Disposal interrupts it. */
export interface Command extends Omit<Program, 'pid' | 'kill'> {
  /** Acts like Ctrl-C. */
  interrupt(): void
}

/** Runs the command to its end: in this process, unless the subcommand needs one of its own. */
export async function greenroom(...args: string[]): Promise<Ran> {
  return NEEDS_PROCESS.has(args[0] ?? '') ? await greenroomProcess(...args) : await greenroomInProcess(...args)
}

/** Runs the command to its end in this process, with an empty standard input. */
export async function greenroomInProcess(...args: string[]): Promise<Ran> {
  const running = startInProcess(...args)
  running.endInput()
  return await resultOf(running)
}

/** Runs the command to its end in a real process. */
export async function greenroomProcess(...args: string[]): Promise<Ran> {
  return await greenroomWith({}, ...args)
}

/** Runs the command to its end in a real process, because the library reads its variables from `process.env`. */
export async function greenroomWith(env: Record<string, string | undefined>, ...args: string[]): Promise<Ran> {
  const program = await startProgram(command, { args, env })
  program.endInput()
  return await resultOf(program)
}

/** Starts the command in a real process, to be watched and signalled. */
export async function startGreenroom(...args: string[]): Promise<Program> {
  return await startProgram(command, { args })
}

/** Starts the command in this process, to be watched and interrupted. It never outlives its test. */
export function startInProcess(...args: string[]): Command {
  const exit = Promise.withResolvers<number>()
  const io = Object.assign(new EventEmitter(), {
    stdin: new PassThrough(),
    stdout: new PassThrough(),
    stderr: new PassThrough(),
    env: process.env,
    argv: ['node', 'greenroom', ...args],
    title: 'greenroom',
    exit: exit.resolve,
  })
  const [stdout, stderr] = [linesOf(io.stdout), linesOf(io.stderr)]
  // The test's own actor, if it has one, must not cancel the command.
  new CancelScope().run(async () => await main(args, io)).then(exit.resolve, exit.reject)
  let hasEnded = false
  const ended = exit.promise.then(async (code) => {
    hasEnded = true
    await Promise.all([finished(io.stdout.end()), finished(io.stderr.end())])
    return code
  })
  const name = `greenroom ${args.join(' ')}`
  const interrupt = (): void => void io.emit('SIGINT', 'SIGINT')
  const stop = async (): Promise<void> => {
    if (hasEnded) return
    interrupt()
    io.stdin.end()
    await within(`the end of ${name}`, ended)
  }
  try {
    onTestFinished(stop)
  } catch {
    // Not inside a test. The hook that started the command must dispose of it.
  }
  return {
    stdout,
    stderr,
    waitForLine: async (pattern, ms = 10_000) =>
      await eventually(
        `${name} prints ${pattern}`,
        () => {
          const lines = [...stdout, ...stderr]
          const found = lines.find((line) =>
            typeof pattern === 'string' ? line.includes(pattern) : pattern.test(line),
          )
          if (found === undefined) throw new Error(`it has printed: ${lines.join('\n')}`)
          return found
        },
        ms,
      ),
    waitForExit: async (ms = 10_000) => ({ code: await within(`the end of ${name}`, ended, ms), signal: null }),
    type: (line) => void io.stdin.write(`${line}\n`),
    endInput: () => void io.stdin.end(),
    interrupt,
    [Symbol.asyncDispose]: stop,
  }
}

async function resultOf(running: Command | Program): Promise<Ran> {
  const { code } = await running.waitForExit(20_000)
  return { code, stdout: running.stdout.join('\n'), stderr: running.stderr.join('\n') }
}

/** The lines of a stream so far. */
function linesOf(input: PassThrough): readonly string[] {
  const lines: string[] = []
  createInterface({ input }).on('line', (line) => lines.push(line))
  return lines
}
