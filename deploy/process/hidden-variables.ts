import { isUtf8 } from 'node:buffer'
import { unescape } from 'node:querystring'
import { inspect } from 'node:util'
import { hideValuesWith } from '../../node/errors/hidden-values.ts'
import { projectPath } from '../../features/code/user-paths.ts'
import type { Release, Variables } from '../records/deployment.ts'

/** A variable's value is hidden in output from this many characters on. @limit Internal */
// Shorter ones, such as `true` or `8080`, occur in any text.
const MIN_HIDDEN_VALUE = 6
/** Their values are everyday words, and no secrets. */
const PLAIN_VARIABLES = new Set(['NODE_ENV', 'HOST', 'HOSTNAME', 'TZ', 'LANG', 'LOG_LEVEL'])
/** A string or a number in valid JSON. */
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi

const URL_PASSWORD = /:\/\/[^/:@]*:(.+)@/
/** Names a part of a value that is a secret by itself. The others, such as a host or a region, must stay readable. */
const SECRET_NAME = /pass|pwd|secret|token|key|sig|credential/i
/** A parameter of a URL, or of a connection string such as `Server=db;Password=x`. */
const PARAMETER = /(?:^|[?&;\s])([\w.-]{1,64})=([^&;\s]+)/g
/** A field with a string, in JSON. */
const JSON_FIELD = /"([\w.-]{1,64})"\s*:\s*("[^"\\]*(?:\\.[^"\\]*)*")/g
const BASE64 = /^[\w+/-]{12,}={0,2}$/

/** The variables whose values are hidden. A part of the project's path is known anyway, and stacks need it. */
export function hiddenVariables({ project }: Release, variables: Variables): Variables {
  return variables.filter(([name, value]) => !PLAIN_VARIABLES.has(name) && !projectPath(project).includes(value))
}

/** Returns a function that replaces each value by its variable's name in brackets. JSON stays valid. */
export function valueHider(variables: Variables): (text: string) => string {
  const labels = new Map<string, string>()
  for (const [name, value] of variables)
    for (const spelling of spellingsOf(value))
      if (spelling.trim().length >= MIN_HIDDEN_VALUE) labels.set(spelling, `[${name}]`)
  const longestFirst = [...labels].toSorted(([a], [b]) => b.length - a.length)
  const structures = longestFirst.filter(([spelling]) => isJsonStructure(spelling))

  function hide(text: string): string {
    const plain = longestFirst.reduce((shown, [spelling, label]) => shown.replaceAll(spelling, label), text)
    if (plain === text || labels.has(text) || !isJsonStructure(text)) return plain
    const rest = text.replaceAll(JSON_TOKEN, (token) => (token.startsWith('"') ? hideString(token) : hideNumber(token)))
    return structures.reduce((shown, [spelling, label]) => shown.replaceAll(spelling, JSON.stringify(label)), rest)
  }

  function hideString(token: string): string {
    const text = JSON.parse(token) as string
    const shown = hide(text)
    return shown === text ? token : JSON.stringify(shown)
  }

  /** A value's digits within a longer number, such as a timestamp, reveal nothing. */
  function hideNumber(token: string): string {
    return labels.has(token) ? JSON.stringify(labels.get(token)) : token
  }

  return hide
}

/** Runs in each actor of a deployment. @param names those of its hidden variables, with commas between them */
export function hideOwnVariables(names: string): void {
  hideValuesWith(valueHider(names.split(',').map((name) => [name, process.env[name] ?? ''])))
}

function isJsonStructure(text: string): boolean {
  if (!/^\s*[{[]/.test(text)) return false
  try {
    JSON.parse(text)
    return true
  } catch {
    // Most lines are not JSON.
    return false
  }
}

/**
 * The texts in which a value, or a secret part of it, may show in output. A program seldom prints a variable as it was
 * given: it parses a URL, decodes a key, or quotes the value in an error.
 */
function spellingsOf(value: string): Set<string> {
  const wholes = [value, ...fromBase64(value)]
  const secrets = [...wholes, ...wholes.flatMap(secretParts)].flatMap((secret) => [secret, unescape(secret)])
  // Output is filtered line by line.
  const lines = [...new Set(secrets)].flatMap((secret) => secret.split(/\r?\n/))
  return new Set(lines.flatMap((line) => [line, ...escapesOf(line)]))
}

function secretParts(value: string): string[] {
  const named = (pattern: RegExp): string[] =>
    [...value.matchAll(pattern)].filter(([, name]) => SECRET_NAME.test(name!)).map((match) => match[2]!)
  return [URL_PASSWORD.exec(value)?.[1] ?? '', ...named(PARAMETER), ...named(JSON_FIELD).map(unquote)]
}

/** A random key decodes to bytes that are no text, and that no log shows. */
function fromBase64(value: string): string[] {
  if (!BASE64.test(value)) return []
  const bytes = Buffer.from(value, 'base64')
  return isUtf8(bytes) ? [bytes.toString()] : []
}

/** As JSON, `console.log` and a URL show a text. */
function escapesOf(text: string): string[] {
  const inspected = inspect(text, { maxStringLength: Infinity })
  return [JSON.stringify(text).slice(1, -1), inspected.slice(1, -1), encodeURIComponent(text.toWellFormed())]
}

function unquote(quoted: string): string {
  try {
    return JSON.parse(quoted) as string
  } catch {
    // It only looks like JSON, so a program would see it as it is.
    return quoted.slice(1, -1)
  }
}
