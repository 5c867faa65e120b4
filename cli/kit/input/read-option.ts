import { InvalidArgumentError } from 'commander'
import { unquote } from '../../../node/input/unquote.ts'
import { CommandError } from '../command-error.ts'
import { readWhere } from './where.ts'
import type { Condition } from '../../../discovery/lookup/conditions.ts'

/** Text up to a comma or line end, of which a part in double quotes may hold commas. */
const WORD = /(?:"[^"]*"|[^,\n])+/g

export function readPort(text: string): number {
  const port = wholeNumber(unquote(text).replace(/^:/, ''))
  if (port <= 65_535) return port
  throw new InvalidArgumentError('give a port from 0 to 65535; 0 picks a free one')
}

export function readCount(text: string): number {
  const count = wholeNumber(text)
  if (count >= 1 && count <= 999_999_999) return count
  throw new InvalidArgumentError('give a whole number from 1 to 999999999')
}

export function readSeed(text: string): number {
  const seed = wholeNumber(text)
  if (Number.isSafeInteger(seed)) return seed
  throw new InvalidArgumentError(`give a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`)
}

export function readStateVersion(text: string): number {
  const version = wholeNumber(text)
  if (version < 2 ** 31) return version
  throw new InvalidArgumentError("give the number of the kind's migrations, or 0 if it has none")
}

/** A number of past lines or events. */
export function readRecent(text: string): number {
  const count = wholeNumber(text)
  if (count <= 1_000) return count
  throw new InvalidArgumentError('give a whole number from 0 to 1000')
}

/** Conditions add up when the option is given several times. */
export function readConditions(text: string, before: Condition[] = []): Condition[] {
  try {
    return [...before, ...readWhere(text)]
  } catch (error) {
    if (error instanceof CommandError) throw new InvalidArgumentError(error.message)
    throw error
  }
}

/** `key=value`, where the value may contain `=`. Entries add up when the option is given several times. */
export function readEntry(text: string, before: [string, string][] = []): [string, string][] {
  const [, key, value = ''] = /^([^=\s]+)=(.*)$/s.exec(text) ?? []
  if (key === undefined) throw new InvalidArgumentError('give key=value, as in tenant=acme')
  return [...before, [key, value]]
}

/** Words that are separated by commas outside double quotes. They add up when the option is given several times. */
export function readWords(text: string, before: string[] = []): string[] {
  const list = text.trim().startsWith('"') ? text : unquote(text)
  const words = (list.match(WORD) ?? []).map(unquote).filter((word) => word !== '')
  if (words.length === 0) throw new InvalidArgumentError('give at least one value')
  return [...before, ...words]
}

/** NaN unless the text is decimal digits, which may be grouped in threes. */
function wholeNumber(text: string): number {
  return Number(/^(?:\d+|[1-9]\d{0,2}(?:[,_]\d{3})+)$/.exec(unquote(text))?.[0].replaceAll(/\D/g, ''))
}
