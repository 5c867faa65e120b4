// Tells a library's client, which holds credentials, from its data. It goes by shape, because names differ in each library.
import { EventEmitter } from 'node:events'
import { Duplex, Stream } from 'node:stream'
import { isError, isObject } from '../../../node/errors/is-error.ts'
import { isTemporal } from '../../../rpc/codec/temporal.ts'
import { isSecretName } from './value-text.ts'

const URL_WITH_LOGIN = /:\/\/[^/]*@/
export const CONVERSIONS: ReadonlySet<string> = new Set(['toJSON', 'toString', 'valueOf'])
/** The codec restores these classes. */
const BUILT_IN = /^(Object|Array|Map|Set|Error|DOMException)$/

/** Whether an object has methods, but no form as JSON, text or number. A collection, an error and a response are data. */
export function isService(value: object): boolean {
  if (isError(value) || Symbol.iterator in value || hasTag(value, 'Response')) return false
  const methods = [...membersOf(value)].filter(([, member]) => typeof member.value === 'function')
  return methods.length > 0 && !methods.some(([key]) => CONVERSIONS.has(key))
}

/** Whether an object has only simple fields, none of which looks secret, as an address or a price has. */
export function isValueObject(value: object): boolean {
  const isSimple = ([key, field]: [string, PropertyDescriptor]): boolean =>
    'value' in field &&
    (typeof field.value !== 'object' ||
      field.value === null ||
      field.value instanceof Date ||
      isTemporal(field.value)) &&
    !isSecretName(key) &&
    !(typeof field.value === 'string' && URL_WITH_LOGIN.test(field.value))
  const fields = Object.entries(Object.getOwnPropertyDescriptors(value))
  return fields.length > 0 && fields.every(isSimple)
}

/** Whether an object holds a connection or a pool, or has parts that refer back to it, as a client's managers do. */
export function hasClientParts(value: object): boolean {
  return ownObjects(value).some(
    (part) =>
      (part instanceof EventEmitter && !(part instanceof Stream)) ||
      (!Array.isArray(part) && !ArrayBuffer.isView(part) && ownObjects(part).includes(value)),
  )
}

/** Whether a value is an HTTP response that is also a stream or an emitter, as in got and superagent. */
export function isResponseStream(value: unknown): boolean {
  return value instanceof EventEmitter && 'body' in value && typeof Reflect.get(value, 'statusCode') === 'number'
}

/** Whether a member of such a response is about the stream or the request. A request's URL can be its secret. */
export function isOfTransport(key: string, value: unknown): boolean {
  if (key === 'body' || key === 'text') return false
  const isUrl = (one: unknown): boolean => one instanceof URL || (typeof one === 'string' && /^https?:/i.test(one))
  return key in Duplex.prototype || [value].flat().some(isUrl)
}

export function isInstance(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype !== Object.prototype && prototype !== null && !(Symbol.iterator in value)
}

export function hasTag(value: object, name: string): boolean {
  return Object.prototype.toString.call(value) === `[object ${name}]`
}

/** The properties of an object and of its classes. */
export function membersOf(object: object): Map<string, PropertyDescriptor> {
  const members = new Map<string, PropertyDescriptor>()
  for (let at: object | null = object; at !== null; at = Reflect.getPrototypeOf(at)) {
    if (at !== object && Object.hasOwn(at, 'constructor') && BUILT_IN.test(at.constructor.name)) break
    for (const key of Object.getOwnPropertyNames(at))
      if (!members.has(key) && !isImplicit(key)) members.set(key, Object.getOwnPropertyDescriptor(at, key)!)
  }
  return members
}

/** Whether `await` or a logger reads this property by itself. Reading it must then never throw. */
export function isImplicit(key: string): boolean {
  return key === 'then' || key === 'constructor'
}

/** The objects in a value's own fields, found without running a getter. */
export function ownObjects(value: object): object[] {
  return Object.values(Object.getOwnPropertyDescriptors(value))
    .map((field): unknown => field.value)
    .filter(isObject)
}
