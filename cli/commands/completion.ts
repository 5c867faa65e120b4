import type { CommandUnknownOpts as Command } from 'commander'
import type { MemberSnapshot } from '../../observe.ts'
import { chooseMesh } from '../kit/mesh/choose-mesh.ts'
import { readContexts } from '../kit/mesh/contexts.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { greenroomCommand } from '../program.ts'
import { shortId, visible } from '../kit/output/text.ts'
import { currentIo } from '../kit/io.ts'

/** Timeout in milliseconds for looking up actor and function names, while the user waits at the prompt. */
const COMPLETION_MS = 800
const MAX_COMPLETIONS = 500

/** Completions with descriptions, or null to let the shell complete file names. */
type Completions = readonly (readonly [value: string, description: string])[] | null

/** A word that needs no quoting in any shell. */
const PLAIN = /^[\w.@%+/#-]+$/

/**
 * Prints the completions of the last word as `value<tab>description` lines, or `:files` for file names. Prints nothing
 * on failure.
 *
 * @param words the words typed so far, with their quotes; the last is empty at the start of a new word
 */
export async function complete(words: readonly string[]): Promise<void> {
  const typed = splitValues(words.map(unquoted))
  const last = typed.at(-1) ?? ''
  const offer = await inTime(completionsFor(greenroomCommand(), typed))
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

async function completionsFor(program: Command, words: readonly string[]): Promise<Completions> {
  const place = completionPosition(program, words)
  const { command, option, argument, before, options } = place
  const [declared] = descend(program, words.slice(0, -1))
  const last = words.at(-1) ?? ''
  if (option === 'mesh' || (command === 'context add' && argument === 'mesh')) return await meshNames()
  if (option === 'context' || (command.startsWith('context ') && command !== 'context add' && argument === 'name'))
    return contextNames()
  if (option === 'allow-spawn' || option === 'output') return null
  if (option !== undefined) return named(declared.options.find(({ long }) => long === `--${option}`)?.argChoices)
  if (last.startsWith('-'))
    return declared
      .createHelp()
      .visibleOptions(declared)
      .flatMap(({ long, description }) => (long ? [[long, visible(description)] as const] : []))
  if (argument === 'actor') return await actorNames(options)
  if (command === 'ban' && argument === 'member') return await rootNames(options)
  if (argument === 'function') return await functionNames(options, before[0] ?? '')
  if (argument === 'kind') return await kindNames(options)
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

function named(values: readonly string[] = []): Completions {
  return values.map((value) => [value, ''] as const)
}

async function meshNames(): Promise<Completions> {
  const { knownMeshes } = await import('../../admin.ts')
  const known = await knownMeshes()
  return known.map(
    ({ name, programs }) => [name, programs === 0 ? 'no programs here' : `${programs} programs here`] as const,
  )
}

function contextNames(): Completions {
  return [...readContexts().meshes].map(([name, mesh]) => [name, `mesh ${mesh}`] as const)
}

async function actorNames(options: ReadonlyMap<string, string>): Promise<Completions> {
  await using meshView = await connect(options)
  return namesOf(meshView.members(), shortId)
}

/** Completions for `ban`: roots, by name or full id. */
async function rootNames(options: ReadonlyMap<string, string>): Promise<Completions> {
  await using meshView = await connect(options)
  const roots = meshView.members().filter(({ parent }) => parent === null)
  return namesOf(roots, (id) => id)
}

/** @param showId formats the id that replaces a name which is ambiguous or would need quoting */
function namesOf(members: readonly MemberSnapshot[], showId: (id: string) => string): Completions {
  const namesakes = Map.groupBy(members, ({ name }) => name)
  return members.map(({ name, id, modules }): readonly [string, string] => {
    const serves = modules.length === 0 ? '' : `serves ${modules.join(', ')}`
    const alone = namesakes.get(name)!.length === 1 && PLAIN.test(name)
    return alone ? [name, visible(serves)] : [showId(id), visible(`${name} ${serves}`)]
  })
}

async function functionNames(options: ReadonlyMap<string, string>, actor: string): Promise<Completions> {
  await using meshView = await connect(options)
  const functions = await meshView.portal(meshView.member(actor)).describe()
  return functions.filter(({ id }) => PLAIN.test(id)).map(({ id, kind }) => [id, kind === 'stream' ? 'a stream' : ''])
}

async function kindNames(options: ReadonlyMap<string, string>): Promise<Completions> {
  const { openChosenStore } = await import('../durable/entities/with-store.ts')
  await using store = await openChosenStore(Object.fromEntries(options))
  return named((await store.kinds()).map(({ kind }) => kind).filter((kind) => PLAIN.test(kind)))
}

async function connect(options: ReadonlyMap<string, string>): Promise<MeshView> {
  const { openMeshView } = await import('../kit/mesh/mesh-view.ts')
  return await openMeshView(chooseMesh({ mesh: options.get('mesh'), context: options.get('context') }))
}

/** Returns no completions on failure or timeout. */
async function inTime(offer: Promise<Completions>): Promise<Completions> {
  const late = new Promise<Completions>((resolve) => setTimeout(resolve, COMPLETION_MS, []).unref())
  return await Promise.race([offer.catch((): Completions => []), late])
}
