import type { CommandUnknownOpts as Command } from 'commander'
import { greenroomCommand } from '../program.ts'
import { visible } from '../kit/output/text.ts'
import { currentIo } from '../kit/io.ts'
import type * as FromMesh from './complete-from-mesh.ts'

/** Timeout in milliseconds for looking up actor and function names, while the user waits at the prompt. */
const COMPLETION_MS = 800
const MAX_COMPLETIONS = 500

/**
 * Prints the completions of the last word as `value<tab>description` lines, or `:files` for file names. Prints nothing
 * on failure.
 *
 * @param words the words typed so far, with their quotes; the last is empty at the start of a new word
 */
export async function complete(words: readonly string[]): Promise<void> {
  const typed = splitValues(words.map(unquoted))
  const last = typed.at(-1) ?? ''
  const offer = await completionsFor(greenroomCommand(), typed)
  const { stdout } = currentIo()
  if (offer === null) stdout.write(':files\n')
  else
    for (const [value, description] of offer.filter(([one]) => one.startsWith(last)).slice(0, MAX_COMPLETIONS))
      stdout.write(`${value}\t${description}\n`)
}

function unquoted(word: string): string {
  return word.replaceAll(/\\(.)|['"]/g, '$1')
}

/** Normalises `--mesh=studio` to two words. bash passes it as three. */
function splitValues(words: readonly string[]): string[] {
  const split = words.flatMap((word) => /^(--[^=]+)=(.*)$/.exec(word)?.slice(1) ?? [word])
  return split.flatMap((word, i) => {
    if (word !== '=' || split[i - 1]?.startsWith('--') !== true) return [word]
    return i === split.length - 1 ? [''] : []
  })
}

/** The role of the word being completed. */
export interface CompletionPosition {
  /** The subcommand path, such as `context use`; empty at the top level. */
  readonly command: string
  /** The option that the word is the value of, without its dashes. */
  readonly option: string | undefined
  /** The declared name of the argument being completed. */
  readonly argument: string | undefined
  /** Arguments before it. */
  readonly before: readonly string[]
  /** Values of the options before it, by name. */
  readonly options: ReadonlyMap<string, string>
}

export function completionPosition(program: Command, words: readonly string[]): CompletionPosition {
  const typed = words.slice(0, -1)
  const last = words.at(-1) ?? ''
  const [command, path, rest] = descend(program, typed)
  const options = new Map<string, string>()
  const before: string[] = []
  let awaited: string | undefined
  const optionOf = (word: string): string | undefined =>
    awaited !== undefined && options.has(awaited) && word.startsWith('-') ? undefined : awaited
  for (const word of rest) {
    const option = optionOf(word)
    if (option !== undefined) {
      options.set(option, word)
      // A variadic option takes all words up to the next option.
      if (command.options.find(({ long }) => long === `--${option}`)?.variadic !== true) awaited = undefined
    } else if (word.startsWith('-')) awaited = valueOption(command, word)
    else before.push(word)
  }
  const option = optionOf(last)
  const argument = last.startsWith('-') || option !== undefined ? undefined : argumentAt(command, before.length)
  return { command: path, option, argument, before, options }
}

function descend(program: Command, words: readonly string[]): [Command, string, readonly string[]] {
  let [command, path, at] = [program, '', 0]
  for (; at < words.length; at++) {
    const next = command.commands.find((one) => one.name() === words[at])
    if (next === undefined) break
    command = next
    path = path === '' ? next.name() : `${path} ${next.name()}`
  }
  return [command, path, words.slice(at)]
}

/** The name of an option that takes the next word. */
function valueOption(command: Command, word: string): string | undefined {
  const option = command.options.find(({ short, long }) => word === short || word === long)
  return option !== undefined && (option.required || option.optional) ? option.long?.slice(2) : undefined
}

function argumentAt(command: Command, at: number): string | undefined {
  const declared = command.registeredArguments
  const argument = declared[at] ?? declared.findLast(({ variadic }) => variadic)
  return argument?.name()
}

async function completionsFor(program: Command, words: readonly string[]): Promise<FromMesh.Completions> {
  const place = completionPosition(program, words)
  const { command, option, argument, before, options } = place
  const [declared] = descend(program, words.slice(0, -1))
  const last = words.at(-1) ?? ''
  if (option === 'mesh' || (command === 'context add' && argument === 'mesh'))
    return await askMesh((mesh) => mesh.meshNames())
  if (option === 'context' || (command.startsWith('context ') && command !== 'context add' && argument === 'name'))
    return await contextNames()
  if (option === 'allow-spawn' || option === 'output') return null
  if (option !== undefined) return named(declared.options.find(({ long }) => long === `--${option}`)?.argChoices)
  if (last.startsWith('-'))
    return declared
      .createHelp()
      .visibleOptions(declared)
      .flatMap(({ long, description }) => (long ? [[long, visible(description)] as const] : []))
  if (argument === 'actor') return await askMesh((mesh) => mesh.actorNames(options))
  if (command === 'ban' && argument === 'member') return await askMesh((mesh) => mesh.rootNames(options))
  if (argument === 'function') return await askMesh((mesh) => mesh.functionNames(options, before[0] ?? ''))
  if (argument === 'kind') return await askMesh((mesh) => mesh.kindNames(options))
  if (command === 'run' || argument === 'file') return null
  if (argument !== undefined)
    return named(declared.registeredArguments.find((one) => one.name() === argument)?.argChoices)
  // commander does not list `help` among its commands.
  if (before.length > (command === '' && before[0] === 'help' ? 1 : 0)) return []
  return declared
    .createHelp()
    .visibleCommands(declared)
    .map((one) => [one.name(), one.description()] as const)
}

function named(values: readonly string[] = []): FromMesh.Completions {
  return values.map((value) => [value, ''] as const)
}

async function contextNames(): Promise<FromMesh.Completions> {
  const { readContexts } = await import('../kit/mesh/contexts.ts')
  return [...readContexts().meshes].map(([name, mesh]) => [name, `mesh ${mesh}`] as const)
}

/** Returns no completions on failure or timeout. The time begins once the library has loaded. */
async function askMesh(ask: (mesh: typeof FromMesh) => Promise<FromMesh.Completions>): Promise<FromMesh.Completions> {
  const offer = ask(await import('./complete-from-mesh.ts'))
  const late = new Promise<FromMesh.Completions>((resolve) => setTimeout(resolve, COMPLETION_MS, []).unref())
  return await Promise.race([offer.catch((): FromMesh.Completions => []), late])
}
