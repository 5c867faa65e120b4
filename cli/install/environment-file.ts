// Reads a host's environment file. It takes only what means the same to systemd and in a .env file.
import { envFile, readIfThere } from './places.ts'

export interface EnvironmentFile {
  readonly variables: Readonly<Record<string, string>>
  /** Each has a line's number and a cure. None quotes the file, because any part of a bad line may be a secret. */
  readonly faults: readonly string[]
}

/** A line, or several if a quoted value spans them. */
const ENTRY = /(?:[^#;=\n]*=[ \t]*(?:'[^']*'|"[^"]*"))?[^\n]*\n/gy
const ASSIGNMENT = /^[ \t]*([a-z_]\w*)[ \t]*=[ \t]*(.*?)[ \t]*$/is
const COMMENT = /^[ \t]*(?:[#;]|$)/
const QUOTED = /^(?:'[^']*'|"[^"]*")$/

type Rule = readonly [pattern: RegExp, fault: string]

const LINE_RULES: readonly Rule[] = [
  [/^\uFEFF/, 'begins with a byte order mark, so systemd drops it: save the file as UTF-8 without one'],
  [/\r/, 'has a carriage return inside it: save the file with LF line ends'],
  [/^\s*export\s/, "begins with 'export', so systemd drops it, and logs its value: remove that word"],
  [
    /\\$/,
    'ends with a backslash, so systemd may join it to the next line: remove that, or put the value in single quotes',
  ],
]
const VALUE_RULES: readonly Rule[] = [
  [/\uFFFD/, 'is not UTF-8, so systemd drops the whole file: save it as UTF-8'],
  [
    /^"[^"]*\\["\\`$nr\n]/,
    'has a backslash that systemd reads in its own way: use single quotes, and real line breaks',
  ],
]
const UNQUOTED_RULES: readonly Rule[] = [
  [
    /#/,
    "has a '#', which starts no comment for systemd: give a comment its own line, or put the value in single quotes",
  ],
  [/^["']/, 'has an open quote, or text after the closing one: put one pair of quotes around the whole value'],
  [/^`/, 'has backticks, which systemd keeps: use single quotes'],
  [/\\/, 'has a backslash, which systemd removes: put the value in single quotes'],
]
const NO_ASSIGNMENT = 'is dropped by systemd: write NAME=value, with only letters, digits and _ in the name'

/** A file that is missing, or that this user may not read, counts as empty. */
export function readEnvironmentFile(mesh: string): EnvironmentFile {
  const { variables, faults } = parseEnvironmentFile(readIfThere(envFile(mesh)) ?? '')
  return { variables, faults: faults.map((fault) => `in ${envFile(mesh)}, ${fault}`) }
}

export function parseEnvironmentFile(text: string): EnvironmentFile {
  if (text.includes('\0')) return { variables: {}, faults: ['there are zero bytes, as in UTF-16: save it as UTF-8'] }
  const variables = new Map<string, string>()
  const faults: string[] = []
  let line = 1
  for (const [lines] of `${text}\n`.matchAll(ENTRY)) {
    const entry = lines.replace(/\r*\n$/, '')
    const [, name, value] = ASSIGNMENT.exec(entry) ?? []
    const fault = faultOf(entry, value)
    if (fault !== undefined) faults.push(`line ${line} ${fault}`)
    else if (value !== undefined) variables.set(name!, QUOTED.test(value) ? value.slice(1, -1) : value)
    line += lines.split('\n').length - 1
  }
  return { variables: Object.fromEntries(variables), faults }
}

function faultOf(entry: string, value: string | undefined): string | undefined {
  const ofLine = firstBroken(LINE_RULES, entry)
  if (ofLine !== undefined || COMMENT.test(entry)) return ofLine
  if (value === undefined) return NO_ASSIGNMENT
  return firstBroken(QUOTED.test(value) ? VALUE_RULES : [...VALUE_RULES, ...UNQUOTED_RULES], value)
}

function firstBroken(rules: readonly Rule[], text: string): string | undefined {
  return rules.find(([pattern]) => pattern.test(text))?.[1]
}
