import * as greenroom from './errors.ts'

const { InvalidArgument } = greenroom

/** An Error subclass that can be passed to {@link registerError}. */
export type ErrorClass = abstract new (...args: never[]) => Error

/** Error classes that one process can register, including copies. @limit Values */
export const MAX_ERROR_CLASSES = 1_000
/** Characters in the id of an error class. @limit Values */
export const MAX_CLASS_ID = 256
/** Prefix of the ids of greenroom's classes, so that a user's class of the same name is not mistaken for one. */
const OWN = 'greenroom/'
/** A minifier needs this many characters only in a large bundle. */
const MINIFIED_LENGTH = 3

/** Built-in classes. Safari lacks `SuppressedError`. */
const BUILT_IN = new Map<string, ErrorClass>(
  [
    Error,
    AggregateError,
    DOMException,
    EvalError,
    RangeError,
    ReferenceError,
    SyntaxError,
    TypeError,
    URIError,
    ...(typeof SuppressedError === 'undefined' ? [] : [SuppressedError]),
  ].map((Class) => [Class.name, Class]),
)

/** Loaded on demand, because `node:assert` would add 3 MB to every actor. */
const ASSERTION = 'AssertionError'

function builtIn(id: string): ErrorClass | undefined {
  if (id === ASSERTION && !BUILT_IN.has(ASSERTION)) {
    const { AssertionError } = process.getBuiltinModule('node:assert')
    BUILT_IN.set(ASSERTION, AssertionError)
    ids.set(AssertionError.prototype, ASSERTION)
  }
  return BUILT_IN.get(id)
}

/** Shared by all copies of greenroom in a process. The version in {@link KEY} is the version of this shape. */
interface Registry {
  /** The copies of each class. */
  readonly copies: Map<string, ErrorClass[]>
  /** The id of a class by its prototype. */
  readonly ids: WeakMap<object, string>
}
const KEY = Symbol.for('greenroom/error-classes/1')
const globals = globalThis as { [KEY]?: Registry }
globals[KEY] ??= { copies: new Map(), ids: new WeakMap() }
const { copies, ids } = globals[KEY]

for (const [name, Class] of BUILT_IN) ids.set(Class.prototype as object, name)
const OWN_CLASSES = new Map<string, ErrorClass>(
  // Use the export names, because a bundler may rename the classes.
  Object.entries(greenroom).flatMap(([name, value]) => (isErrorClass(value) ? [[OWN + name, value]] : [])),
)
for (const [id, Class] of OWN_CLASSES) add(Class, id)

/**
 * Registers an error class, so that its errors arrive from other actors as instances of that class.
 *
 * Both actors must register the class under the same id, usually in the module that defines it. An instance is rebuilt
 * from its own properties, without running the constructor.
 *
 * Pages and guests get the errors of a registered class and its subclasses too, except those with `expose: false`.
 *
 * A module that is loaded twice has two copies of its classes, and `instanceof` works across them. Classes count as
 * copies if they share an explicit id or, without one, have the same name, ancestors and source text.
 *
 * Give an id in code that is bundled or minified, as by Next.js. A minified name is refused, because it can stand for
 * another class in another chunk or build. Any other name of up to three characters gets a warning.
 *
 * @param Class an Error subclass; at most 1,000 can be registered, including copies
 * @param id a unique id of 1 to 256 characters, such as `shop/SoldOut`; default the class name
 * @throws InvalidArgument when the class does not extend Error, has no id and no lasting name, or its id is taken
 * @example
 * ```ts
 * class SoldOut extends Error {
 *   seats = 0
 * }
 * registerError(SoldOut, 'shop/SoldOut')
 * ```
 */
export function registerError(Class: ErrorClass, id?: string): void {
  if (!isErrorClass(Class) || Class === Error)
    throw new InvalidArgument('registerError takes a class that extends Error')
  const registered = ids.get(Class.prototype as object)
  if (registered !== undefined && (id === undefined || id === registered)) return
  if (registered !== undefined)
    throw new InvalidArgument(`${Class.name} cannot be registered as '${id}': it is known as '${registered}' already`)
  const wanted = id ?? Class.name
  if (wanted === '') throw new InvalidArgument('registerError takes a class with a name, this one has none: give an id')
  if (id === undefined) checkName(Class)
  if (typeof wanted !== 'string' || wanted.length > MAX_CLASS_ID)
    throw new InvalidArgument(`the id of an error class must be a string of 1 to ${MAX_CLASS_ID} characters`)
  if (builtIn(wanted) !== undefined || wanted.startsWith(OWN))
    throw new InvalidArgument(`'${wanted}' is an error class of the platform or of greenroom: give another id`)
  const known = copies.get(wanted) ?? []
  if (id === undefined && known.some((other) => !isCopy(other, Class)))
    throw new InvalidArgument(
      `another error class is named ${wanted}: give registerError an id for each of the two, ` +
        'or one id for both if they are copies of one class',
    )
  if (registeredClasses() >= MAX_ERROR_CLASSES)
    throw new InvalidArgument(`more than ${MAX_ERROR_CLASSES} error classes are registered`)
  add(Class, wanted)
}

/** The class of an id, if any; ids come from peers, so this is a look-up and never an evaluation. */
export function errorClass(id: string): ErrorClass | undefined {
  return builtIn(id) ?? OWN_CLASSES.get(id) ?? copies.get(id)?.[0]
}

/** Whether the program has registered an error's class, or an ancestor of it. */
export function isRegistered(error: object): boolean {
  return copies.entries().some(([id, all]) => !id.startsWith(OWN) && all.some((Class) => error instanceof Class))
}

/** The id to send for a class: its registered id, or else its name unless that is reserved. */
export function classId(prototype: object): string | undefined {
  const id = ids.get(prototype)
  if (id !== undefined) return id
  const Class: unknown = prototype.constructor
  if (typeof Class !== 'function' || typeof Class.name !== 'string' || Class.name === '') return undefined
  // A built-in from another realm maps to this realm's. A user's class of the same name does not.
  if (builtIn(Class.name) !== undefined) return ids.get(prototype) ?? (isNative(Class) ? Class.name : undefined)
  // A minifier may have given it the name of a registered class.
  if (Class.name.length <= MINIFIED_LENGTH && copies.has(Class.name)) return undefined
  return Class.name.startsWith(OWN) || Class.name.length > MAX_CLASS_ID ? undefined : Class.name
}

function add(Class: ErrorClass, id: string): void {
  const all = copies.get(id) ?? []
  copies.set(id, [...all, Class])
  ids.set(Class.prototype as object, id)
  // A class without copies is left as it is.
  if (all.length > 0) for (const copy of [...all, Class]) recogniseCopies(copy)
}

/** Makes `instanceof` accept instances of every copy, unless the class defines `Symbol.hasInstance` itself. */
function recogniseCopies(Class: ErrorClass): void {
  if (Object.hasOwn(Class, Symbol.hasInstance) || !Object.isExtensible(Class)) return
  Object.defineProperty(Class, Symbol.hasInstance, { value: isInstance, configurable: true, writable: true })
}

/** Unregistered subclasses inherit this method, and get the ordinary `instanceof` from it. */
function isInstance(this: ErrorClass, value: unknown): boolean {
  if (Function.prototype[Symbol.hasInstance].call(this, value)) return true
  const id = ids.get(this.prototype as object)
  if (id === undefined || typeof value !== 'object' || value === null) return false
  for (let above = Object.getPrototypeOf(value); above !== null; above = Object.getPrototypeOf(above))
    if (ids.get(above) === id) return true
  return false
}

/** Refuses a name from a minifier, or from a bundler, which adds `$1` to the second of two equal names. */
function checkName(Class: ErrorClass): void {
  const { name } = Class
  const text = Function.prototype.toString.call(Class)
  // tsx minifies only the spaces, and sets the written name in this way.
  const isShort = name.length <= MINIFIED_LENGTH && !text.includes(`(this,"${name}")`)
  const problem = `the error class ${name} may have its name from a bundler, and be taken for another class in another build: give it an id, as in registerError(SoldOut, 'shop/SoldOut')`
  if ((isShort && /^[^{]*\S\{.*$/.test(text)) || /^[^A-Z].?$|\$\d+$/.test(name)) throw new InvalidArgument(problem)
  // People write `DB` too, and nothing tells that from the name of a minifier that keeps spaces.
  if (isShort) console.warn(`greenroom: ${problem}`)
}

/** A short name may be a minifier's, even in text that has kept its spaces. */
function isCopy(one: ErrorClass, other: ErrorClass): boolean {
  return one.name.length > 2 && sourceOf(one) === sourceOf(other) && ancestry(one) === ancestry(other)
}

/** Drops white space and semicolons, which differ between type-stripped source and compiled JavaScript. */
const sourceOf = (Class: Function): string => Function.prototype.toString.call(Class).replaceAll(/[\s;]+/g, '')

function ancestry(Class: ErrorClass): string {
  const names: string[] = []
  for (let above = Object.getPrototypeOf(Class.prototype); above instanceof Error; above = Object.getPrototypeOf(above))
    names.push(classId(above) ?? '')
  return JSON.stringify(names)
}

function registeredClasses(): number {
  let count = 0
  for (const [id, all] of copies) if (!id.startsWith(OWN)) count += all.length
  return count
}

function isErrorClass(value: unknown): value is ErrorClass {
  return typeof value === 'function' && (value === Error || value.prototype instanceof Error)
}

const isNative = (Class: Function): boolean => Function.prototype.toString.call(Class).includes('[native code]')
