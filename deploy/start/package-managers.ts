// Reads the command lines of npm, pnpm, yarn, npx and `node --run`.
import { takeValue, type Word } from './split-script.ts'

/** A command that asks a package manager to run something. */
export interface RunRequest {
  /** `either` is a script if there is one, and else a package's command, as in `yarn next`. */
  readonly kind: 'script' | 'command' | 'either'
  readonly name: Word
  readonly args: readonly Word[]
  /** The value of `--prefix` or the like. */
  readonly folder?: Word | undefined
  /** The value of `--workspace` or the like. */
  readonly workspace?: Word | undefined
  /** Whether a missing script is no error. */
  readonly isOptional?: boolean
  /** Whether the `pre` and `post` scripts run too. */
  readonly hasHooks: boolean
}

export const PACKAGE_MANAGERS = new Set(['npm', 'npx', 'pnpm', 'yarn'])

const HARMLESS_FLAG = /^(-[sqy]|--(silent|quiet|yes|no|no-install|loglevel=\w+))$/
const FOLDER_FLAG = /^(-C|--prefix|--dir|--cwd)(=|$)/
const WORKSPACE_FLAGS: Readonly<Record<string, RegExp>> = {
  npm: /^(-w|--workspace)(=|$)/,
  npx: /^(-w|--workspace)(=|$)/,
  pnpm: /^(-F|--filter)(=|$)/,
  yarn: /^workspace$/,
}
const VERBS = new Set(['run', 'run-script', 'exec'])

/** Undefined for any other command, and for one with a flag that only the package manager can follow. */
export function readRunRequest([program, ...words]: readonly Word[]): RunRequest | undefined {
  const manager = program?.text ?? ''
  if (manager === 'node') return readNodeRun(words)
  if (!PACKAGE_MANAGERS.has(manager)) return undefined

  let verb = manager === 'npx' ? 'exec' : undefined
  let folder: Word | undefined
  let workspace: Word | undefined
  let isOptional = false
  const operands: Word[] = []
  // Only npm also reads the flags after the name.
  while (words.length > 0 && (manager === 'npm' || operands.length === 0)) {
    const word = words.shift()!
    if (word.text === '--') break
    if (HARMLESS_FLAG.test(word.text)) continue
    if (word.text === '--if-present') isOptional = true
    else if (FOLDER_FLAG.test(word.text)) folder = takeValue(word, words)
    else if (workspace === undefined && WORKSPACE_FLAGS[manager]!.test(word.text)) workspace = takeValue(word, words)
    else if (word.text.startsWith('-')) return undefined
    else if (verb === undefined && operands.length === 0 && VERBS.has(word.text)) verb = word.text
    else operands.push(word)
  }
  const [name, ...args] = [...operands, ...(manager === 'yarn' ? withoutDashes(words) : words)]
  if (name === undefined) return undefined
  const kind = kindOf(manager, verb, name.text)
  return kind && { kind, name, args, folder, workspace, isOptional, hasHooks: true }
}

function kindOf(manager: string, verb: string | undefined, name: string): RunRequest['kind'] | undefined {
  if (verb === 'exec') return 'command'
  if (verb !== undefined) return manager === 'yarn' ? 'either' : 'script'
  if (name === 'start' || name === 'test') return 'script'
  return manager === 'npm' || name === 'install' ? undefined : 'either'
}

function readNodeRun([flag, ...words]: readonly Word[]): RunRequest | undefined {
  if (flag === undefined || !/^--run(=|$)/.test(flag.text)) return undefined
  const name = takeValue(flag, words)
  return name && { kind: 'script', name, args: withoutDashes(words), hasHooks: false }
}

function withoutDashes(words: readonly Word[]): readonly Word[] {
  return words[0]?.text === '--' ? words.slice(1) : words
}
