import { CommandError, EXIT } from '../command-error.ts'
import { parseJson } from './parse-json.ts'

/**
 * Reads an entity's key. It is the text as typed, unless it begins with `"`: a JSON string can hold any key.
 *
 * @param jsonStart the first characters that make the text JSON
 * @throws CommandError `BAD_JSON`
 */
export function readKey(text: string, what: string): string
export function readKey(text: string, what: string, jsonStart: RegExp): unknown
export function readKey(text: string, what: string, jsonStart = /^"/): unknown {
  if (!jsonStart.test(text)) return text
  try {
    return parseJson(text)
  } catch (error) {
    const cure = `if this text is the key, write it as the JSON string ${JSON.stringify(text)}`
    throw new CommandError('BAD_JSON', EXIT.usage, `${what} is not valid JSON: ${(error as Error).message}\n${cure}`)
  }
}
