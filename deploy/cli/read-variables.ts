// Reads --env and --env-file. No message here quotes what might be a value.
import { readFileSync } from 'node:fs'
import { parseEnv } from 'node:util'
import { badOption } from '../../cli/command-error.ts'
import { currentIo } from '../../cli/io.ts'
import { codeOf } from '../../node/files/private-files.ts'
import { decodeText } from '../../node/input/decode-text.ts'
import type { Variables } from '../records/deployment.ts'
import { VARIABLE_NAME } from '../records/shapes.ts'

/** One line, or several if a value in quotes spans them. */
const ENTRY = /^[^\n=#]*=[ \t]*(["'`])[^]*?\1.*$|^.+$/gm
const ASSIGNMENT = /^(?:export\s+)?([^=]*?)\s*=[ \t]*([^]*)$/

/** The variables of some `--env` flags. One without a value takes that of this process. */
export function readEnvFlags(flags: readonly string[]): Variables {
  return flags.map((flag, index) => {
    const [, name = flag, value = currentIo().env[flag]] = /^([^=]*)=([^]*)$/.exec(flag) ?? []
    if (VARIABLE_NAME.test(name) && value !== undefined) return [name, value]
    const cure = 'give NAME=value, or the name of a variable that is set here; a file takes --env-file'
    throw badOption(`--env number ${index + 1} names no variable: ${cure}`)
  })
}

/** Reads a file as Node and dotenv do, but refuses the lines that they would skip or cut in silence. */
export function readEnvFile(path: string, warn: (message: string) => void): Variables {
  const text = decodeText(readBytes(path), path).replaceAll(/\r\n?/g, '\n')
  const entries = [...text.matchAll(ENTRY)].filter(([entry]) => !/^\s*(?:#|$)/.test(entry))
  // Node reads any --env-file on its command line, also a script's, so a pipe arrives empty.
  if (entries.length === 0)
    throw badOption(`${path} has no variables, or is a pipe: give a file with lines such as NAME=value, or --no-env`)
  return entries.map(({ 0: entry, index }) => {
    const place = `line ${text.slice(0, index).split('\n').length} of ${path}`
    const [, name = '', written = ''] = ASSIGNMENT.exec(entry.trim()) ?? []
    if (!VARIABLE_NAME.test(name)) throw badOption(`${place} is not NAME=value: correct it, or begin it with #`)
    if (!hasWholeQuotes(written))
      throw badOption(`${place}: the quotes of ${name} do not enclose its value; use a kind that it does not contain`)
    if (/^(?!["'`])[^#]*[^\s#]#/.test(written)) warn(`${place}: ${name} ends at its #, unless you put it in quotes`)
    return [name, parseEnv(`VALUE=${written}\n`)['VALUE'] ?? '']
  })
}

function hasWholeQuotes(written: string): boolean {
  const quote = /^["'`]/.exec(written)?.[0]
  if (quote === undefined) return true
  const end = written.indexOf(quote, 1)
  return end > 0 && /^\s*(?:#|$)/.test(written.slice(end + 1))
}

function readBytes(path: string): Uint8Array {
  try {
    return readFileSync(path)
  } catch (error) {
    throw badOption(`--env-file ${path} cannot be read (${codeOf(error)}): give a file with lines such as NAME=value`)
  }
}
