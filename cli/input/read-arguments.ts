import { CommandError, EXIT } from '../command-error.ts'
import { readInput } from './read-input.ts'
import { parseJson } from './parse-json.ts'

/** Arguments of a call, each as JSON; `-` takes one from the standard input. */
export async function readArguments(texts: readonly string[]): Promise<unknown[]> {
  const values: unknown[] = []
  if (texts.filter((text) => text === '-').length > 1)
    throw new CommandError('BAD_JSON', EXIT.usage, "only one argument can be read from standard input: give '-' once")
  for (const [i, text] of texts.entries())
    values.push(readValue(text === '-' ? await readInput() : text, `argument ${i + 1}`))
  return values
}

/**
 * Parses a call argument from JSON.
 *
 * @throws CommandError `BAD_JSON` with the position of the mistake
 */
export function readValue(text: string, what: string): unknown {
  try {
    // `"$(cat file)"` keeps the file's byte order mark.
    return parseJson(text.replace(/^\uFEFF/, ''))
  } catch (error) {
    throw new CommandError('BAD_JSON', EXIT.usage, `${what} is not valid JSON: ${(error as Error).message}`)
  }
}
