import { hideValuesWith } from '../../node/errors/hidden-values.ts'
import { projectPath } from '../../features/code/user-paths.ts'
import type { Release, Variables } from '../records/deployment.ts'
import { spellingsOf } from './value-spellings.ts'

/** A variable's value is hidden in output from this many characters on. @limit Internal */
// Shorter ones, such as `true` or `8080`, occur in any text.
const MIN_HIDDEN_VALUE = 6
/** Their values are everyday words, and no secrets. */
const PLAIN_VARIABLES = new Set(['NODE_ENV', 'HOST', 'HOSTNAME', 'TZ', 'LANG', 'LOG_LEVEL'])
/** A string or a number in valid JSON. */
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi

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
