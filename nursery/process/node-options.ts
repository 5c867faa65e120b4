import { isAbsolute } from 'node:path'
import { pathToFileURL } from 'node:url'
import { readEnv } from '../../node/input/environment.ts'
import { sameName } from '../../node/input/names.ts'
import { childEntry } from './child-entry.ts'
import type { ActorLimits } from './limits.ts'

/** Those that are about the entry of a process, its tests or its debugger; and env files, which are loaded already. */
const ABOUT_ITSELF = /^(-e|-p|-pe|--(inspect|watch|test|eval|print|input-type|env-file).*)$/
/** Options whose value Node resolves against the working directory at startup. */
const LOADS_FILE = /^(?:-r|--(?:require|import|(?:experimental-)?loader|experimental-config-file|openssl-config))=(.+)/

let ownLimits: ActorLimits = {}

/** Says what this very process may use: its children have limits of their own. */
export function useLimits(limits: ActorLimits): void {
  ownLimits = limits
}

/**
 * The options of Node that this process runs with, less those that are about its own entry, its own debugger or its own
 * heap. `GREENROOM_INSPECT=<name>` makes the actor of that name wait for a debugger on a free port.
 */
export function nodeOptions(name: string, limits: ActorLimits): string[] {
  const options = withValues(process.execArgv)
  const ownHeap = options.findLastIndex(([option]) => option === heapOption(ownLimits))
  const inherited = options.filter(
    ([option = '', value], index) =>
      index !== ownHeap && !ABOUT_ITSELF.test(option) && !(option === '--import' && isBundle(value)),
  )
  const heap = heapOption(limits)
  return [
    ...inherited.flat(),
    ...(heap === undefined ? [] : [heap]),
    ...(isInspected(name) ? ['--inspect-wait=0'] : []),
  ]
}

/** The relative paths and package names that a child loads at startup, from its Node options and from NODE_OPTIONS. */
export function relativeStartupFiles(): string[] {
  const words = (process.env['NODE_OPTIONS']?.match(/(?:[^\s"]|"[^"]*")+/g) ?? []).map((word) =>
    word.replaceAll('"', ''),
  )
  return withValues([...words, ...process.execArgv])
    .flatMap((option) => LOADS_FILE.exec(option.join('='))?.[1] ?? [])
    .filter((file) => !isAbsolute(file) && !URL.canParse(file) && !isBundle(file))
}

/** Text to append to the error of a child that failed before it ran any of our code; empty if there is no advice. */
export function startupAdvice(): string {
  const files = relativeStartupFiles()
  if (files.length === 0) return ''
  return ` (if the working directory has changed, start Node with an absolute path in place of ${files.join(', ')})`
}

/** Whether somebody wants to debug the actor of that name. */
export function isInspected(name: string): boolean {
  const inspected = readEnv('GREENROOM_INSPECT')
  return inspected !== undefined && sameName(inspected, name)
}

/** Whether this program was given as text, with its language: Node wants the same of its threads then. */
export function isText(): boolean {
  return process.execArgv.some((option) => option.startsWith('--input-type'))
}

/** Each option with the value that is a word of its own: none begins with a dash, Node refuses that. */
function withValues(words: readonly string[]): string[][] {
  const options: string[][] = []
  for (const word of words) {
    if (word.startsWith('-')) options.push([word])
    else options.at(-1)?.push(word)
  }
  return options
}

function heapOption({ memoryMb }: ActorLimits): string | undefined {
  return memoryMb === undefined ? undefined : `--max-old-space-size=${Math.ceil(memoryMb)}`
}

/** Whether it is what a child does by itself. */
function isBundle(imported: string | undefined): boolean {
  return imported === 'greenroom/bundled' || imported === new URL('./bundled.mjs', pathToFileURL(childEntry())).href
}
