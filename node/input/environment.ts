import { BASE_SCOPE, inherited } from '../scopes/cancel-scope.ts'
import { ScopeKey } from '../scopes/scope-key.ts'
import { unquote } from './unquote.ts'

/** Set on a {@link BASE_SCOPE}, they hide the process's variables of the same names from {@link readEnv}. */
export const SCOPE_VARIABLES: ScopeKey<Readonly<Record<string, string>>> = new ScopeKey()

/** An environment variable without surrounding quotes, spaces or a carriage return; undefined when it is unset or blank. */
export function readEnv(
  name: string,
  env: Readonly<Record<string, string | undefined>> = process.env,
): string | undefined {
  return unquote(inherited(BASE_SCOPE)?.get(SCOPE_VARIABLES)?.[name] ?? env[name] ?? '') || undefined
}

/** The words for a flag that is set, and for one that is not. */
const SWITCH_WORDS: Readonly<Record<'on' | 'off', readonly string[]>> = {
  on: ['on', '1', 'true', 'yes'],
  off: ['off', '0', 'false', 'no'],
}
const warned = new Set<string>()

/** A variable that is `on` or `off`, or a synonym. A program runs without it, so another word warns once and is ignored. */
export function readEnvSwitch(name: string): 'on' | 'off' | undefined {
  const given = readEnv(name)
  if (given === undefined) return undefined
  if (SWITCH_WORDS.on.includes(given.toLowerCase())) return 'on'
  if (SWITCH_WORDS.off.includes(given.toLowerCase())) return 'off'
  if (!warned.has(name)) process.emitWarning(`${name}=${JSON.stringify(given)} is ignored: use on or off`)
  warned.add(name)
  return undefined
}
