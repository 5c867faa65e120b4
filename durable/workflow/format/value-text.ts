// Shows a stored value to an operator. Secrets are hidden before anything is cut, because half of one would not be found.
import { inspect } from 'node:util'
import { describeCauses, describeError } from '../../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../../node/errors/hidden-values.ts'
import { isError, isObject } from '../../../node/errors/is-error.ts'
import { isTemporal } from '../../../rpc/codec/temporal.ts'
import type { RunValue } from './tree-rows.ts'

const MAX_DEPTH = 20
const LINE_LENGTH = 100
const HIDDEN = '[hidden]'
/**
 * Matches the name of a secret, without its digits and punctuation. Most words count only at the end, so that
 * `inputTokens` and `tokenCount` stay readable.
 */
const SECRET_NAME =
  /password|^(?:pass|pin|otp|auth)$|(?:passwd|pwd|passphrase|secrets?|token|jwt|(?:api|access|private|secret|signing|encryption)keys?|authorization|cookies?|credentials?|cardnumber|cv[cv])$/i
/** Each matches a secret within a text, after the part that stays. */
const URL_PASSWORD = /(:\/\/[^\s/:@]{0,256}:)[^\s/]{1,512}(?=@)/g
const BEARER_TOKEN = /(\bBearer )[\w.~+/=-]{8,}/g
/** Each matches a name and its value. The value is hidden if the name is that of a secret. */
const PARAMETER = /((?<![\w.-])[\w.-]{1,64}=)[^?&;\s"']+/g
const JSON_FIELD = /("[\w.-]{1,64}" ?: ?")(?:[^"\\]|\\.){1,8192}/g

interface TextOptions {
  readonly maxLength: number
  /** The name of the step or signal that has given the value. */
  readonly name?: string | undefined
  readonly isOneLine?: boolean
}

/** Returns a value as `console.log` would show it. A text that is cut ends in an ellipsis. */
export function valueText(value: unknown, options: TextOptions): Pick<RunValue, 'text' | 'isCut'> {
  const { maxLength, name, isOneLine = false } = options
  if (isSecretName(name) && [value].flat().some((one) => typeof one === 'string')) return { text: HIDDEN, isCut: false }
  const redactor = new Redactor(maxLength)
  const layout = isOneLine ? { breakLength: Infinity, compact: true } : { breakLength: LINE_LENGTH }
  const whole = inspect(redactor.copy(value), { ...layout, depth: null, maxArrayLength: null, maxStringLength: null })
  // A number can be a deployment's secret too.
  const text = withoutHiddenValues(whole)
  const isCut = redactor.isCut || text.length > maxLength
  return { text: (isCut ? `${text.slice(0, maxLength - 1)}…` : text).toWellFormed(), isCut }
}

/** Copies the beginning of a value without its secrets. Shared references could make the whole copy huge. */
class Redactor {
  isCut = false
  /** The characters that may still be copied. Each part takes at least one. */
  #room: number
  readonly #ancestors = new Set<object>()

  constructor(room: number) {
    this.#room = room
  }

  copy(value: unknown): unknown {
    this.#room -= 1
    if (typeof value === 'string' || value instanceof URL) return this.#copyText(String(value))
    if (!isObject(value) || value instanceof Date || value instanceof RegExp || isTemporal(value)) return value
    if (isError(value)) return literal(`[${this.#copyText(describeError(value) + describeCauses(value))}]`)
    if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return literal(`[${value.byteLength} bytes]`)
    if (this.#ancestors.has(value)) return literal('[circular]')
    this.#ancestors.add(value)
    const copy = this.#copyContainer(value)
    this.#ancestors.delete(value)
    return copy
  }

  #copyContainer(value: object): unknown {
    if (this.#ancestors.size > MAX_DEPTH) {
      this.isCut = true
      return literal('…')
    }
    const copyEntry = ([key, inner]: readonly unknown[]): [unknown, unknown] => [
      this.copy(key),
      isSecretName(key) && inner && inner !== true ? literal(HIDDEN) : this.copy(inner),
    ]
    // A list of headers consists of pairs.
    const isPair = Array.isArray(value) && value.length === 2 && typeof value[0] === 'string'
    if (isPair && this.#ancestors.size > 1) return copyEntry(value)
    if (Array.isArray(value)) return this.#copyItems(value)
    if (value instanceof Set) return new Set(this.#copyItems(value))
    if (value instanceof Map) return new Map(this.#whileRoom(value).map(copyEntry))
    return Object.fromEntries(this.#whileRoom(Object.entries(value)).map(copyEntry))
  }

  #copyItems(items: Iterable<unknown>): unknown[] {
    return Array.from(this.#whileRoom(items), (item) => this.copy(item))
  }

  *#whileRoom<Item>(items: Iterable<Item>): Generator<Item> {
    for (const item of items) {
      this.isCut ||= this.#room <= 0
      if (this.#room <= 0) return
      yield item
    }
  }

  #copyText(given: string): string {
    const whole = withoutSecrets(given)
    const text = whole.slice(0, Math.max(0, this.#room))
    this.isCut ||= text.length < whole.length
    this.#room -= text.length
    return text
  }
}

function withoutSecrets(text: string): string {
  const hideIfNamed = (match: string, name: string): string => (isSecretName(name) ? name + HIDDEN : match)
  return withoutHiddenValues(text)
    .replaceAll(URL_PASSWORD, `$1${HIDDEN}`)
    .replaceAll(BEARER_TOKEN, `$1${HIDDEN}`)
    .replaceAll(PARAMETER, hideIfNamed)
    .replaceAll(JSON_FIELD, hideIfNamed)
}

export function isSecretName(name: unknown): boolean {
  return typeof name === 'string' && SECRET_NAME.test(name.replaceAll(/[^a-z]/gi, ''))
}

/** Shows as this text, without quotes. */
function literal(text: string): object {
  return { [inspect.custom]: () => text }
}
