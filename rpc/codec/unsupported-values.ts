import { types } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import { isTemporal } from './temporal.ts'

/** Safari 17 lacks the class `Iterator`. */
const ITERATOR_PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf([].values())) as object

/** These spare the slow test for a platform's class. */
const COMMON_PROTOTYPES: ReadonlySet<unknown> = new Set([Object, Array, Date, Map, Set].map((Class) => Class.prototype))

/** Advice for platform objects, whose internal state cannot be sent. */
const ADVICE: Readonly<Record<string, string>> = {
  URLSearchParams: 'send its text',
  Headers: 'send its entries: [...headers]',
  FormData: 'send its entries: [...form]',
  Request: 'send its URL, headers and body',
  Response: 'send its status, headers and body',
  Blob: 'send its bytes: await blob.bytes()',
  File: 'send its name and its bytes: await file.bytes()',
  AbortSignal: 'pass it to portal.with({ signal })',
  AbortController: 'pass its signal to portal.with({ signal })',
  KeyObject: 'export the key if the receiver may have it',
  CryptoKey: 'export the key if the receiver may have it',
  Module: 'send its bytes and compile them there',
}
/** Marks a greenroom class as unsendable. The property holds the error text. Shared by all copies of greenroom. */
export const UNSENDABLE = Symbol.for('greenroom/cannot-travel/1')
const STREAM_ADVICE = 'to stream it, pass an async iterable as a top-level argument or use an `async function*`'

/**
 * Describes an object that cannot be sent, or returns `undefined`. Does not check its contents, and runs no proxy traps
 * or user getters.
 */
export function describeUnsupported(object: object): string | undefined {
  if (types.isProxy(object)) return 'a proxy'
  if (Array.isArray(object) || object instanceof URL) return undefined
  if (types.isMap(object) || types.isSet(object) || types.isDate(object) || types.isRegExp(object)) return undefined
  if (types.isBoxedPrimitive(object) || Error.isError(object) || object instanceof Error) return undefined
  if (types.isAnyArrayBuffer(object) || ArrayBuffer.isView(object)) return bytesRefusal(object)
  if (types.isPromise(object)) return 'a promise (await it first)'
  if (types.isGeneratorObject(object)) return `a generator (${STREAM_ADVICE})`
  if (types.isWeakMap(object) || types.isWeakSet(object) || object instanceof WeakRef) return 'a weak reference'
  if (types.isModuleNamespaceObject(object)) return 'a module'
  if (Symbol.asyncIterator in object || object instanceof ReadableStream) return `an async iterable (${STREAM_ADVICE})`
  if (Object.prototype.isPrototypeOf.call(ITERATOR_PROTOTYPE, object)) return 'an iterator (send an array of its items)'
  if (isTemporal(object)) return undefined
  const platform = platformClass(object)
  if (platform === undefined) return (object as { [UNSENDABLE]?: string })[UNSENDABLE]
  return `${/^[AEIO]/.test(platform) ? 'an' : 'a'} ${platform} (${ADVICE[platform] ?? 'send plain data and rebuild it in the receiver'})`
}

/** The refusal of {@link describeInstance}. To a program it is a plain `InvalidArgument`. */
export class InstanceRefused extends InvalidArgument {
  override name = 'InvalidArgument'
}

/**
 * Describes an instance whose class has methods or accessors, or returns `undefined`. Its fields alone could lack a private
 * one, or show what its `toJSON` hides. Errors have a codec of their own.
 */
export function describeInstance(object: object): string | undefined {
  for (let at = Reflect.getPrototypeOf(object); at !== null && !isBuiltIn(at); at = Reflect.getPrototypeOf(at)) {
    const member = Reflect.ownKeys(at).find((key) => key !== 'constructor' && isCode(at, key))
    if (member === undefined) continue
    if (isError(object) || Buffer.isBuffer(object) || isTemporal(object)) return undefined
    return `an instance of ${object.constructor?.name || 'a class'}, whose methods and accessors (such as ${String(member)}) cannot be sent or stored: pass plain data, such as value.toJSON(), String(value) or an object literal`
  }
  return undefined
}

function isBuiltIn(prototype: object): boolean {
  return COMMON_PROTOTYPES.has(prototype) || nameOfPlatformClass(prototype) !== undefined
}

function isCode(prototype: object, key: PropertyKey): boolean {
  const member = Object.getOwnPropertyDescriptor(prototype, key)!
  return 'get' in member || typeof member.value === 'function'
}

function bytesRefusal(object: ArrayBuffer | SharedArrayBuffer | ArrayBufferView): string | undefined {
  const buffer = ArrayBuffer.isView(object) ? object.buffer : object
  if (types.isSharedArrayBuffer(buffer)) return 'shared memory (send a copy of its bytes)'
  if ((buffer as ArrayBuffer).detached) return 'a detached buffer'
  return ArrayBuffer.isView(object) && isOutOfBounds(object)
    ? 'a view outside the bounds of its resized buffer'
    : undefined
}

function isOutOfBounds(view: ArrayBufferView): boolean {
  try {
    if (view instanceof DataView) return view.byteLength < 0
    Object.getPrototypeOf(Uint8Array.prototype).keys.call(view)
    return false
  } catch {
    return true
  }
}

/** Returns the name of the object's platform class, if it has one. */
function platformClass(object: object): string | undefined {
  if (types.isKeyObject(object)) return 'KeyObject'
  if (types.isCryptoKey(object)) return 'CryptoKey'
  if (types.isExternal(object)) return 'External'
  let prototype: object | null = Object.getPrototypeOf(object)
  while (prototype !== null) {
    if (types.isProxy(prototype)) return 'Proxy'
    const above: object | null = Object.getPrototypeOf(prototype)
    // The last one is `Object.prototype`, of whatever realm.
    if (above === null) return undefined
    const name = nameOfPlatformClass(prototype)
    if (name !== undefined) return name
    prototype = above
  }
  return undefined
}

function nameOfPlatformClass(prototype: object): string | undefined {
  const Class: unknown = Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value
  if (typeof Class !== 'function') return undefined
  const { name } = Class
  if (isNative(Class) || isGlobal(name, Class) || isNodeCloneable(prototype)) return name
  return undefined
}

const isNative = (Class: Function): boolean => /\[native code\]\s*\}$/.test(Function.prototype.toString.call(Class))

const isGlobal = (name: string, Class: Function): boolean =>
  /^[A-Z]/.test(name) && (globalThis as Record<string, unknown>)[name] === Class

/** Node marks classes with special `structuredClone` support by unexported symbols. */
const isNodeCloneable = (prototype: object): boolean =>
  Object.getOwnPropertySymbols(prototype).some(({ description }) => description?.startsWith('messaging_') === true)
