import { isAbsolute } from 'node:path'
import { pathToFileURL } from 'node:url'
import { readEnv } from '../../node/input/environment.ts'
import { sameName } from '../../node/input/names.ts'
import { startupOptions, withValues } from '../../node/startup-options.ts'
import { childEntry } from './child-entry.ts'
import type { ActorLimits } from './limits.ts'

/** Options that children do not inherit: entry point, test runner, debugger, and env files (already loaded). */
const NOT_INHERITED = /^(-e|-p|-pe|--(inspect|watch|test|eval|print|input-type|env-file).*)$/
/** Options whose value Node resolves against the working directory at startup. */
const LOADS_FILE = /^(?:-r|--(?:require|import|(?:experimental-)?loader|experimental-config-file|openssl-config))=(.+)/

let ownLimits: ActorLimits = {}

/** Records this process's limits, so that its children do not inherit its heap option. */
export function useLimits(limits: ActorLimits): void {
  ownLimits = limits
}

/**
 * Returns a child's Node options: this process's, without the entry point, debugger and heap limit.
 * `GREENROOM_INSPECT=<name>` makes the named actor wait for a debugger on a free port.
 */
export function nodeOptions(name: string, limits: ActorLimits): string[] {
  const options = withValues(process.execArgv)
  const ownHeap = options.findLastIndex(([option]) => option === heapOption(ownLimits))
  const inherited = options.filter(
    ([option = '', value], index) =>
      index !== ownHeap && !NOT_INHERITED.test(option) && !(option === '--import' && isBundle(value)),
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
  return startupOptions()
    .flatMap((option) => LOADS_FILE.exec(option)?.[1] ?? [])
    .filter((file) => !isAbsolute(file) && !URL.canParse(file) && !isBundle(file))
}

/** Text to append to the error of a child that failed before it ran any of our code; empty if there is no advice. */
export function startupAdvice(): string {
  const files = relativeStartupFiles()
  if (files.length === 0) return ''
  return ` (if the working directory has changed, start Node with an absolute path in place of ${files.join(', ')})`
}

/** Whether GREENROOM_INSPECT names this actor. */
export function isInspected(name: string): boolean {
  const inspected = readEnv('GREENROOM_INSPECT')
  return inspected !== undefined && sameName(inspected, name)
}

/** Whether Node runs with `--input-type`. Worker threads must then be given as source text too. */
export function hasInputType(): boolean {
  return process.execArgv.some((option) => option.startsWith('--input-type'))
}

function heapOption({ memoryMb }: ActorLimits): string | undefined {
  return memoryMb === undefined ? undefined : `--max-old-space-size=${Math.ceil(memoryMb)}`
}

/** Whether an `--import` value is greenroom's bundle, which a child loads anyway. */
function isBundle(imported: string | undefined): boolean {
  return imported === 'greenroom/bundled' || imported === new URL('./bundled.mjs', pathToFileURL(childEntry())).href
}
