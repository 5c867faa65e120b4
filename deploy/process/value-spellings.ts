// A program seldom prints a variable as it was given. It parses a URL, decodes a key, or quotes the value in an error.
import { isUtf8 } from 'node:buffer'
import { unescape } from 'node:querystring'
import { inspect } from 'node:util'

const URL_PASSWORD = /:\/\/[^/:@]*:(.+)@/
/** Names a part of a value that is a secret by itself. The others, such as a host or a region, must stay readable. */
const SECRET_NAME = /pass|pwd|secret|token|key|sig|credential/i
/** A parameter of a URL, or of a connection string such as `Server=db;Password=x`. */
const PARAMETER = /(?:^|[?&;\s])([\w.-]{1,64})=([^&;\s]+)/g
/** A field with a string, in JSON. */
const JSON_FIELD = /"([\w.-]{1,64})"\s*:\s*("[^"\\]*(?:\\.[^"\\]*)*")/g
const BASE64 = /^[\w+/-]{12,}={0,2}$/

/** The texts in which a value, or a secret part of it, may show in output. */
export function spellingsOf(value: string): Set<string> {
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
