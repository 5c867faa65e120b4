import { hideValuesWith } from '../../node/errors/hidden-values.ts'
import { projectPath } from '../../features/code/user-paths.ts'
import type { Release, Variables } from '../records/deployment.ts'

/** A variable's value is hidden in output from this many characters on. @limit Deployments */
// Shorter ones, such as `true` or `8080`, occur in any text.
const MIN_HIDDEN_VALUE = 6
/** Their values are everyday words, and no secrets. */
const PLAIN_VARIABLES = new Set(['NODE_ENV', 'HOST', 'HOSTNAME', 'TZ', 'LANG', 'LOG_LEVEL'])
const URL_PASSWORD = /:\/\/[^/:@]*:(.+)@/

/** The variables whose values are hidden. A part of the project's path is known anyway, and stacks need it. */
export function hiddenVariables({ project }: Release, variables: Variables): Variables {
  return variables.filter(([name, value]) => !PLAIN_VARIABLES.has(name) && !projectPath(project).includes(value))
}

/** Returns a function that replaces each value by its variable's name in brackets. */
export function valueHider(variables: Variables): (text: string) => string {
  const names = new Map<string, string>()
  for (const [name, value] of variables) {
    // Output is filtered line by line, and drivers print a URL's parts.
    const parts = [...value.split(/\r?\n/), URL_PASSWORD.exec(value)?.[1] ?? '']
    const spellings = parts.flatMap((part) => [part, JSON.stringify(part).slice(1, -1)])
    for (const part of spellings) if (part.trim().length >= MIN_HIDDEN_VALUE) names.set(part, name)
  }
  const longestFirst = [...names].toSorted(([a], [b]) => b.length - a.length)
  return (text) => longestFirst.reduce((shown, [part, name]) => shown.replaceAll(part, `[${name}]`), text)
}

/** Runs in each actor of a deployment. @param names those of its hidden variables, with commas between them */
export function hideOwnVariables(names: string): void {
  hideValuesWith(valueHider(names.split(',').map((name) => [name, process.env[name] ?? ''])))
}
