import { unquote } from './unquote.ts'

/** An environment variable without surrounding quotes, spaces or a carriage return; undefined when it is unset or blank. */
export function readEnv(name: string): string | undefined {
  return unquote(process.env[name] ?? '') || undefined
}

/** The words for a flag that is set, and for one that is not. */
export const SWITCH_WORDS: Readonly<Record<'on' | 'off', readonly string[]>> = {
  on: ['on', '1', 'true', 'yes'],
  off: ['off', '0', 'false', 'no'],
}
const warned = new Set<string>()

/** A variable that is `on` or `off`; also `1`/`0`, `true`/`false` and `yes`/`no`. */
export function readEnvSwitch(name: string): 'on' | 'off' | undefined {
  const word = readEnvChoice(name, [...SWITCH_WORDS.on, ...SWITCH_WORDS.off])
  if (word === undefined) return undefined
  return SWITCH_WORDS.on.includes(word) ? 'on' : 'off'
}

/** A variable that is one of some words, in any letter case. These only tune speed, so another value warns and is ignored. */
export function readEnvChoice<const Word extends string>(name: string, words: readonly Word[]): Word | undefined {
  const given = readEnv(name)
  const word = words.find((one) => one === given?.toLowerCase())
  if (given !== undefined && word === undefined && !warned.has(name)) {
    warned.add(name)
    process.emitWarning(`${name}=${JSON.stringify(given)} is ignored: use one of ${words.join(', ')}`)
  }
  return word
}
