import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { unquote } from '../../node/input/unquote.ts'
import { BUILTIN_NAMESPACE, MAX_FUNCTION_ID } from '../functions/exposed.ts'

/** Rights in one grant. @limit Grants */
export const MAX_RIGHTS = 256

const ORDINARY_VERBS = ['see', 'logs', 'level', 'end', 'spawn', 'debug', 'chaos'] as const
/** Each is as good as a login on the machine, so no role includes them. */
const LOGIN_VERBS = ['code', 'deploy'] as const
const PLAIN_VERBS = [...ORDINARY_VERBS, ...LOGIN_VERBS] as const
const TARGET_VERBS = ['call', 'publish', 'subscribe'] as const

/** A right in canonical form. The target is a function id or a topic. A final `*` matches any ending. */
export type Right = (typeof PLAIN_VERBS)[number] | `${(typeof TARGET_VERBS)[number]} ${string}`

/** Names for sets of rights. */
const ROLES = new Map<string, readonly Right[]>([
  ['observe', ['see', 'logs']],
  ['all', ['call *', 'publish *', 'subscribe *', ...ORDINARY_VERBS]],
])

const WORDS = [...TARGET_VERBS, ...PLAIN_VERBS, ...ROLES.keys()]
/** A comma separates rights only before a verb, because a topic's name may contain one. */
const SEPARATOR = new RegExp(String.raw`\n|,(?=\s*(?:$|['"]?(?:${WORDS.join('|')})(?:[\s,'"]|$)))`, 'i')
/** A target, up to a comma and a space. Double quotes around it may hold those. */
const TARGET = /(?:"[^"]*"|,(?!\s)|[^,])+/g

/**
 * Reads rights as people type them: one text or a list, such as `'call shop#price, see'`. In one text, a verb may have
 * several targets, as in `'subscribe orders, prices'`. Rights that another one covers are dropped.
 *
 * @param name the option's name, for errors
 * @throws InvalidArgument
 */
export function parseRights(given: unknown, name: string = 'can'): Right[] {
  const texts: unknown[] = Array.isArray(given) ? Array.from(given) : [given]
  if (!texts.every((text) => typeof text === 'string'))
    throw new InvalidArgument(`${name} must be rights such as ['call shop#price', 'see'], got ${showGiven(given)}`)
  const parts = texts.flatMap((text) => unquote(text).split(SEPARATOR)).map(unquote)
  // An entry of a list may be a stored right, whose topic has a comma.
  const singles = parts
    .filter((part) => part !== '')
    .flatMap((part) => (typeof given === 'string' ? perTarget(part) : part))
  const rights = [...new Set(singles.flatMap(parseRight))]
  if (rights.length === 0) throw new InvalidArgument(`${name} needs at least one right, such as 'call shop#price'`)
  if (rights.length > MAX_RIGHTS)
    throw new InvalidArgument(`${name} has more than ${MAX_RIGHTS} rights: use a wildcard, as in 'call shop#*'`)
  return rights.filter((right) => !rights.some((other) => other !== right && covers(other, right)))
}

/** Whether untrusted data is a list of canonical rights. */
export function isRights(value: unknown): value is readonly Right[] {
  return Array.isArray(value) && value.length > 0 && value.length <= MAX_RIGHTS && Array.from(value).every(isRight)
}

/** Whether `held` allows everything that `wanted` does. */
export function covers(held: Right, wanted: Right): boolean {
  return held === wanted || (held.endsWith('*') && wanted.startsWith(held.slice(0, -1)))
}

/** Whether `held` allows everything that `wanted` does. */
export function isSubset(wanted: readonly Right[], held: readonly Right[]): boolean {
  return wanted.every((right) => held.some((other) => covers(other, right)))
}

function perTarget(text: string): string[] {
  const [, verb = '', targets = ''] = /^(\S+)\s+(.*)$/s.exec(text) ?? []
  if (!TARGET_VERBS.some((one) => one === verb.toLowerCase())) return [text]
  const each = (targets.match(TARGET) ?? []).map(unquote).filter((target) => target !== '')
  return each.length === 0 ? [verb] : each.map((target) => `${verb} ${target}`)
}

function isRight(value: unknown): boolean {
  try {
    return typeof value === 'string' && parseRight(value)[0] === value
  } catch {
    return false
  }
}

/** Reads one right, or the name of a set of them. @throws InvalidArgument */
export function parseRight(text: string): readonly Right[] {
  const [word = ''] = text.split(/\s/, 1)
  const verb = word.toLowerCase()
  const target = text.slice(word.length).trim()
  const invalid = (advice: string): InvalidArgument =>
    new InvalidArgument(`${showGiven(text)} is not a right: ${advice}`)
  if (!WORDS.includes(verb))
    throw invalid(`write 'call NAMESPACE#NAME', 'publish TOPIC', 'subscribe TOPIC', ${WORDS.slice(3).join(', ')}`)
  if (!TARGET_VERBS.some((one) => one === verb)) {
    if (target !== '') throw invalid(`${verb} takes no target; separate rights with commas`)
    return ROLES.get(verb) ?? [verb as Right]
  }
  const example = verb === 'call' ? "'call shop#price' or 'call shop#*'" : `'${verb} orders' or '${verb} orders.*'`
  if (target === '') throw invalid(`add a target and quote both words, as in ${example}`)
  if (target.length > MAX_FUNCTION_ID || !target.isWellFormed() || /\p{Cc}/u.test(target))
    throw invalid(`a target has at most ${MAX_FUNCTION_ID} characters, and no control characters`)
  if (target.slice(0, -1).includes('*')) throw invalid(`* may only come last, as in ${example}`)
  // Topics are normalised. Function ids match exactly.
  if (verb !== 'call') return [`${verb} ${target.normalize()}` as Right]
  if (!/^(?:[^#]+#[^#,]+|[^#]*\*)$/.test(target)) throw invalid(`name one function or a wildcard, as in ${example}`)
  if (target.startsWith(`${BUILTIN_NAMESPACE}#`)) throw invalid('built-in functions need rights such as see or end')
  return [`call ${target}`]
}
