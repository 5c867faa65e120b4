// A Temporal value is encoded in the form of an error. A release that does not know it then shows that error in its place,
// and passes it on whole. An unknown extension would close the lane. Browsers run this file too.

const TAG = /^Temporal\.(Instant|ZonedDateTime|Duration|Plain(?:Date|Time|DateTime|YearMonth|MonthDay))$/
/** The error's one property. A stored format. */
const KEY = 'greenroomTemporal'
/** The key in msgpack. */
const MARK = `\u00B1${KEY}`
/** The flags of the regular expression that wraps a stored value with a Temporal value in it. A stored format. */
export const STORED_GUARD = 'this value has a Temporal value in it, which needs a newer greenroom'

/** The text, and for a duration the fields that its text merges. */
type Content = readonly [text: string, fields?: Temporal.DurationLikeObject]

/** Whether a value is of Temporal, or of a polyfill. It runs none of the value's code. */
export function isTemporal(value: object): boolean {
  const prototype = Reflect.getPrototypeOf(value)
  if (prototype === null || prototype === Object.prototype || prototype === Array.prototype) return false
  const tag: unknown = Object.getOwnPropertyDescriptor(prototype, Symbol.toStringTag)?.value
  return typeof tag === 'string' && TAG.test(tag)
}

/** Returns the `thrown` that stands for a Temporal value. */
export function encodeTemporal(value: object): unknown {
  const name = Reflect.get(value, Symbol.toStringTag) as string
  return { error: { name, message: 'needs a newer greenroom or Node', props: { [KEY]: contentOf(name, value) } } }
}

function contentOf(name: string, value: { toString(): string }): Content {
  // The text rounds an offset to minutes.
  if (name === 'Temporal.ZonedDateTime')
    return [value.toString().replace(/[+-]\d\d:\d\d(?=\[)/, (value as Temporal.ZonedDateTime).offset)]
  if (name !== 'Temporal.Duration') return [value.toString()]
  const { seconds, milliseconds, microseconds, nanoseconds } = value as Temporal.Duration
  return [value.toString(), { seconds, milliseconds, microseconds, nanoseconds }]
}

let isCopying = false

/** Decodes a copy that is sent on. A page without Temporal then keeps a polyfill's value in its encoded form. */
export function asCopy(decode: () => unknown): unknown {
  isCopying = true
  try {
    return decode()
  } finally {
    isCopying = false
  }
}

/** Returns the Temporal value that an encoded error stands for, if any. A page without Temporal gets its text. */
export function decodeTemporal(name: string, props: Record<string, unknown>): unknown {
  const type = Array.isArray(props[KEY]) ? TAG.exec(name)?.[1] : undefined
  if (type === undefined) return undefined
  const [text, fields] = props[KEY] as Content
  if (!('Temporal' in globalThis)) return isCopying || 'versions' in process ? undefined : text
  try {
    // The instant must stay, even if the rules of its time zone have changed.
    const parsed = Temporal[type as 'ZonedDateTime'].from(text, { offset: 'use' })
    const value = fields === undefined ? parsed : parsed.with(fields as object)
    // Node would print `Temporal.Instant {}`, in logs and in the command.
    return Object.defineProperty(value, Symbol.for('nodejs.util.inspect.custom'), { value: showTemporal })
  } catch {
    // As with a time zone that is unknown here. The error stays in the value's place, so the rest can be read.
    return undefined
  }
}

function showTemporal(this: Temporal.Instant): string {
  return `${this[Symbol.toStringTag]} ${this.toString()}`
}

/** Whether a release without Temporal would read an error in place of a value, also in nested bytes. @param encoded as Latin-1 */
export function showsTemporal(encoded: string): boolean {
  return encoded.includes(MARK) && !encoded.includes(STORED_GUARD)
}
