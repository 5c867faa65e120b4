// Reads --env and --env-file. No message here quotes what might be a value.
import { closeSync, openSync, readSync } from 'node:fs'
import { parseEnv } from 'node:util'
import { badOption } from '../kit/command-error.ts'
import { currentIo } from '../kit/io.ts'
import { codeOf } from '../../node/files/private-files.ts'
import { decodeText } from '../../node/input/decode-text.ts'
import type { Variables } from '../../deploy/records/deployment.ts'
import { VARIABLE_NAME } from '../../deploy/records/shapes.ts'

/** A file of `--env-file`, with its comments. A larger one is refused. @limit Deployments */
const MAX_ENV_FILE_BYTES = 2 * 2 ** 20

/** One line, or several if a value in quotes spans them. */
const ENTRY = /^[^\n=#]*=[ \t]*(["'`])[^]*?\1.*$|^.+$/gm
const ASSIGNMENT = /^([^=]*)=[ \t]*([^]*)$/
/** A `#` that begins a comment for dotenv, although it looks like a part of the value. */
const CUTTING_HASH = /^(?!["'`])(?:[^#]*[^\s#]#|#\S)/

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
export function readEnvFile(path: string): Variables {
  const text = decodeText(readBytes(path), path).replaceAll(/\r\n?/g, '\n')
  const entries = [...text.matchAll(ENTRY)].filter(([entry]) => !/^\s*(?:#|$)/.test(entry))
  // Node reads any --env-file on its command line, also a script's, so a pipe arrives empty.
  if (entries.length === 0)
    throw badOption(`${path} has no variables, or is a pipe: give a file with lines such as NAME=value, or --no-env`)
  let line = 1
  let counted = 0
  return entries.map(({ 0: entry, index }) => {
    line += text.slice(counted, index).split('\n').length - 1
    counted = index
    const place = `line ${line} of ${path}`
    const [, left = '', written = ''] = ASSIGNMENT.exec(entry.trim()) ?? []
    const name = left.trimEnd().replace(/^export\s+/, '')
    if (!VARIABLE_NAME.test(name)) throw badOption(`${place} is not NAME=value: correct it, or begin it with #`)
    if (!hasWholeQuotes(written))
      throw badOption(`${place}: the quotes of ${name} do not enclose its value; use a kind that it does not contain`)
    if (CUTTING_HASH.test(written))
      throw badOption(`${place}: ${name} would end at its #: put the value in quotes, or a space before a comment`)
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
  const cure = 'give a file with lines such as NAME=value'
  let bytes: Uint8Array
  try {
    bytes = readAtMost(path, MAX_ENV_FILE_BYTES + 1)
  } catch (error) {
    throw badOption(`--env-file ${path} cannot be read (${codeOf(error)}): ${cure}`)
  }
  if (bytes.length > MAX_ENV_FILE_BYTES)
    throw badOption(`--env-file ${path} has over ${MAX_ENV_FILE_BYTES} bytes: ${cure}`)
  return bytes
}

/** A pipe or a device does not tell its size. */
function readAtMost(path: string, maxBytes: number): Uint8Array {
  const bytes = Buffer.alloc(maxBytes)
  const fd = openSync(path, 'r')
  try {
    for (let length = 0; ;) {
      const read = readSync(fd, bytes, { offset: length })
      length += read
      if (read === 0 || length === maxBytes) return bytes.subarray(0, length)
    }
  } finally {
    closeSync(fd)
  }
}
