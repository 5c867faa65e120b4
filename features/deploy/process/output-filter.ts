import { posix } from 'node:path'
import type { Shipped } from '../../code/shipped.ts'
import { userPaths } from '../../code/user-paths.ts'
import type { Release, Variables } from '../deployment.ts'

/** A variable's value is hidden in output from this many characters on. @limit Shipping */
// Shorter ones, such as `true` or `8080`, occur in any text.
const MIN_HIDDEN_VALUE = 6
/** Their values are everyday words, and no secrets. */
const PLAIN_VARIABLES = new Set(['NODE_ENV', 'HOST', 'HOSTNAME', 'TZ', 'LANG', 'LOG_LEVEL'])
const URL_PASSWORD = /:\/\/[^/:@]*:(.+)@/
const MISSING = /(?:ENOENT: [^']{0,80}|Cannot find (?:module|package) )'([^']+)'/
const STAYED_BEHIND = 'stayed behind in the deploy'

/**
 * Returns a function that edits what a release prints or throws. It hides the variables' values. For a folder it also
 * shows the project's paths and explains a missing file, which a deployed file's actor does by itself.
 */
export function outputFilter(release: Release, variables: Variables, shipped: Shipped): (text: string) => string {
  const hide = valueHider(variables)
  if (release.start === undefined) return hide
  const showPaths = userPaths(shipped)
  return (text) => hide(showPaths(text + explainMissing(text, release, shipped.copy!)))
}

/** Replaces each value by its variable's name in brackets. */
function valueHider(variables: Variables): (text: string) => string {
  const names = new Map<string, string>()
  for (const [name, value] of variables) {
    if (PLAIN_VARIABLES.has(name)) continue
    // Output is filtered line by line, and drivers print a URL's parts.
    const parts = [...value.split(/\r?\n/), URL_PASSWORD.exec(value)?.[1] ?? '']
    const spellings = parts.flatMap((part) => [part, JSON.stringify(part).slice(1, -1)])
    for (const part of spellings) if (part.trim().length >= MIN_HIDDEN_VALUE) names.set(part, name)
  }
  const longestFirst = [...names].toSorted(([a], [b]) => b.length - a.length)
  return (text) => longestFirst.reduce((shown, [part, name]) => shown.replaceAll(part, `[${name}]`), text)
}

/** Text to append to an error about something that the project has, but that was not sent. */
function explainMissing(text: string, { leftOut = [], root = '' }: Release, copy: string): string {
  const missing = MISSING.exec(text)?.[1]
  if (missing === undefined || text.includes(STAYED_BEHIND)) return ''
  const candidates = missing.startsWith(copy)
    ? [missing.slice(copy.length + 1).replaceAll('\\', '/')]
    : [posix.join(root, missing), posix.join(root, 'node_modules', missing), posix.join('node_modules', missing)]
  const found = leftOut.find(({ path }) => candidates.some((one) => `${one}/`.startsWith(`${path}/`)))
  return found === undefined ? '' : ` (${found.path} ${STAYED_BEHIND}${reasonFor(found.why)})`
}

function reasonFor(why: string): string {
  if (why === 'ignored') return ', because git ignores it: add it to greenroom.include, or for data use --persist'
  if (why === 'secret') return ' as a secret: if the program needs the file itself, name it in greenroom.include'
  if (why === 'development') return ' as a development package: move it to dependencies'
  return why === 'excluded' ? ", because a '!' pattern in greenroom.include matches it" : ''
}
