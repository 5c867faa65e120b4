// Runs the command for its version and for every page of help, and records what it prints.
import { join } from 'node:path'
import { PassThrough, Writable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { type CommandUnknownOpts, Help } from 'commander'
import type { Io } from '../../cli/kit/io.ts'
import type * as Main from '../../cli/main.ts'
import type * as Program from '../../cli/program.ts'

/** The methods of commander's `Help` that depend on the terminal's width. Their calls are recorded instead of their results. */
const WRAPPING = ['formatItem', 'boxWrap'] as const
/** Stands before and after a recorded call. JSON never holds it. */
const MARK = '\0'

/** Plain text, or the call of a method with the arguments before its last. */
type Part = string | readonly [method: (typeof WRAPPING)[number], ...args: unknown[]]

interface Page {
  readonly stream: 'stdout' | 'stderr'
  readonly exitCode: number
  readonly parts: readonly Part[]
}

export interface Recording {
  readonly pages: readonly Page[]
  /** Each page's index, by the JSON of the arguments that ask for it. */
  readonly asked: Readonly<Record<string, number>>
}

/** @param sources the folder of the compiled modules */
export async function recordHelp(sources: string): Promise<Recording> {
  const load = async (path: string): Promise<unknown> => await import(pathToFileURL(join(sources, path)).href)
  const { main } = (await load('cli/main.js')) as typeof Main
  const { greenroomCommand } = (await load('cli/program.js')) as typeof Program
  const pages: string[] = []
  const asked: Record<string, number> = {}
  using _ = recordWrapping()
  for (const args of [['-V'], ['--version'], ...waysToAsk(greenroomCommand(), [])]) {
    const page = JSON.stringify(await pageOf(main, args))
    if (!pages.includes(page)) pages.push(page)
    asked[JSON.stringify(args)] = pages.indexOf(page)
  }
  return { pages: pages.map((page) => JSON.parse(page) as Page), asked }
}

/** The arguments that ask for the help of a command, and of those below it. */
export function waysToAsk(command: CommandUnknownOpts, path: readonly string[]): string[][] {
  const own = [
    [...path, '-h'],
    [...path, '--help'],
    path.length === 0 ? ['help'] : ['help', path[0]!],
    ...(path.length === 0 ? [[]] : []),
  ]
  return [...own, ...command.commands.flatMap((one) => waysToAsk(one, [...path, one.name()]))]
}

/** The command makes its own program, so only the prototype reaches its help. */
function recordWrapping(): Disposable {
  const original = Object.getOwnPropertyDescriptors(Help.prototype)
  for (const method of WRAPPING) {
    const value = (...args: unknown[]): string => MARK + JSON.stringify([method, ...args.slice(0, -1)]) + MARK
    Object.defineProperty(Help.prototype, method, { value })
  }
  return { [Symbol.dispose]: () => void Object.defineProperties(Help.prototype, original) }
}

async function pageOf(main: typeof Main.main, args: readonly string[]): Promise<Page> {
  const printed = { stdout: '', stderr: '' }
  const collect = (stream: Page['stream']): Writable =>
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        printed[stream] += chunk.toString()
        done()
      },
    })
  const streams = { stdin: new PassThrough(), stdout: collect('stdout'), stderr: collect('stderr') }
  const io: Io = { ...streams, env: {}, argv: [], title: '', on() {}, off() {}, exit() {} }
  const exitCode = await main(args, io)
  if ((printed.stdout === '') === (printed.stderr === ''))
    throw new Error(`'greenroom ${args.join(' ')}' must print to exactly one stream`)
  const stream = printed.stdout === '' ? 'stderr' : 'stdout'
  const parts = printed[stream].split(MARK).map((text, at) => (at % 2 === 0 ? text : (JSON.parse(text) as Part)))
  return { stream, exitCode, parts }
}
