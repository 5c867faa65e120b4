// Rules that follow from how an argument or option is declared, so that they hold for every subcommand.
import { isDeepStrictEqual } from 'node:util'
import type { Argument, CommandUnknownOpts, Option } from 'commander'
import { CommandError, EXIT } from '../command-error.ts'
import { chooseSpelling } from './choices.ts'
import { readWords } from './read-option.ts'

type Parser = (text: string, before: unknown) => unknown

/** The placeholders for which `-` is replaced here. Files, invitations and messages are read by their subcommands. */
const TEXTS = /[<[](?:actor|peer|hosts|member|holder|grant|rights?|words|text)(?:\.\.\.)?[>\]]/

/** Captures `name (id)` at the start of a line that `actors` or `--dry-run` has printed. */
const PRINTED_ACTOR = /^(?:\*\s+)?(.+? \(\w{8}\))(?:$| {2}|, a root, | would | and )/

/** Lets fixed choices have any letter case, and several of them commas. */
export function loosenChoices(command: CommandUnknownOpts): void {
  for (const declared of [...command.options, ...command.registeredArguments]) {
    const { argChoices: choices, variadic } = declared
    if (choices === undefined) continue
    // Commander's parser still reports a wrong choice, and collects several.
    const parser = declared as { parseArg: Parser }
    const exact = parser.parseArg
    parser.parseArg = (text, before) =>
      (variadic ? readWords(text) : [text]).reduce((all, word) => exact(chooseSpelling(word, choices), all), before)
  }
}

/** Refuses an option that would replace its own earlier value, of which commander keeps only the last. Lists add up. */
export function refuseRepeats(command: CommandUnknownOpts): void {
  const given = new Map<string, { option: Option; text: unknown; value: unknown }>()
  for (const option of command.options as readonly Option[]) {
    const name = option.attributeName()
    // Commander's own listener has stored the value by then.
    command.on(`option:${option.name()}`, (text: unknown) => {
      const value = command.getOptionValue(name)
      const before = given.get(name)
      given.set(name, { option, text, value })
      if (before === undefined || Array.isArray(value) || isDeepStrictEqual(value, before.value)) return
      if (option !== before.option) throw wrongUsage(`${option.long} contradicts ${before.option.long}: give only one`)
      // The values are not shown, because one may hold a password.
      if (text !== before.text)
        throw wrongUsage(`${option.long} is given twice, but takes one value: keep one, or run the command for each`)
    })
  }
}

/**
 * Replaces `-` in the parsed arguments and options with the standard input: its text, or its lines for a list.
 *
 * @throws CommandError `WRONG_USAGE` if the input is empty or wanted twice
 */
export async function readDashes(command: CommandUnknownOpts): Promise<void> {
  let isRead = false
  const replace = async (value: unknown, usage: string): Promise<unknown> => {
    if (!TEXTS.test(usage) || ![value].flat().includes('-')) return value
    if (isRead) throw wrongUsage("only one value can be read from standard input: give '-' once")
    isRead = true
    // Imported here, so that `--help` does not load the decoder's package.
    const { readInput } = await import('./read-input.ts')
    const text = (await readInput()).trim()
    // An empty list would mean all actors.
    if (text === '') throw wrongUsage(`the standard input is empty, but '-' reads ${usage} from it`)
    const entryOf = (line: string): string => (usage === '<actor>' ? actorIn(line) : line)
    if (!Array.isArray(value)) return text.includes('\n') ? text : entryOf(text)
    return value.flatMap((one) => (one === '-' ? text.split(/\s*\n\s*/).map(entryOf) : (one as string)))
  }
  const values = command.processedArgs as unknown[]
  for (const [i, argument] of command.registeredArguments.entries())
    values[i] = await replace(values[i], usageOf(argument))
  for (const option of command.options as readonly Option[]) {
    const given = command.getOptionValue(option.attributeName())
    const value = await replace(given, option.flags)
    if (value !== given) command.setOptionValue(option.attributeName(), value)
  }
}

/** A line with two ids is left whole, because its actor's name may look like another actor. */
function actorIn(line: string): string {
  return line.match(/\(\w{8}\)/g)?.length === 1 ? (PRINTED_ACTOR.exec(line)?.[1] ?? line) : line
}

function usageOf(argument: Argument): string {
  return `<${argument.name()}>`
}

function wrongUsage(message: string): CommandError {
  return new CommandError('WRONG_USAGE', EXIT.usage, message)
}
