import { classId, type ErrorClass, errorClass } from '../../node/errors/error-classes.ts'
import { describeId, describeSource, noteId, noteSource, type SentSource } from '../../node/errors/error-source.ts'
import { type ActorRef, describeError, ProtocolError, RemoteActorError, showActor } from '../../node/errors/errors.ts'
import { isError, isObject, thrownInOrder } from '../../node/errors/is-error.ts'
import { ErrorValue, replaceErrors } from './error-value.ts'
import { COST, HeapMeter } from './heap-budget.ts'
import { indexCost } from './record-shape.ts'
import { setOwn } from './set-own.ts'
import { decodeTemporal } from './temporal.ts'
import { isPlain, MAX_VALUE_DEPTH, transferable } from './transferable.ts'
import { describeInstance } from './unsupported-values.ts'
import { hidesValues, withoutHiddenValues } from '../../node/errors/hidden-values.ts'

/** Levels of `cause` and `errors` that are sent with an error. @limit Internal */
export const MAX_ERROR_DEPTH = 16
/** Nested errors that are sent for one failure, and properties that are sent for one error. @limit Internal */
export const MAX_ERROR_PARTS = 1_000
/** Characters sent of a message or stack. @limit Internal */
export const MAX_ERROR_TEXT = 64 * 1024
/** The same limit for a `brief` error. */
const MAX_BRIEF_TEXT = 4 * 1024
const MAX_CLASS_CHAIN = 8

interface EncodedError extends SentSource {
  /** Class names from the most derived one up to Error: the first that the receiver knows is rebuilt. */
  classes: string[]
  name: string
  message: string
  /** The message in UTF-16, when msgpack would change it. */
  exactMessage?: Uint8Array
  /** Omitted if the receiver may not see stacks. */
  stack?: string
  cause?: EncodedThrown
  errors?: EncodedThrown[]
  /** The two fields of a SuppressedError. */
  error?: EncodedThrown
  suppressed?: EncodedThrown
  props: Record<string, unknown>
}
type EncodedThrown = { error: EncodedError } | { value: unknown; id?: string }

/** A failure on the wire: the thrown value, its origin, and the actors that it passed through. */
export interface EncodedFailure {
  thrown: EncodedThrown
  origin: ActorRef
  path: string[]
}

/** How much of an error is sent. A `brief` error always fits in a frame. */
export type Fidelity = 'full' | 'brief'

/** The remaining limits for one failure. They stop cyclic errors from expanding forever. */
interface Budget {
  errors: number
  readonly text: number
  readonly depth: number
  readonly props: boolean
  readonly stacks: boolean
  /** Replaces each error, or value in an error's place, before it is encoded. */
  readonly replace?: (thrown: unknown) => unknown
}

const newBudget = (fidelity: Fidelity, stacks: boolean): Budget =>
  fidelity === 'full'
    ? { errors: MAX_ERROR_PARTS, text: MAX_ERROR_TEXT, depth: MAX_ERROR_DEPTH, props: true, stacks }
    : { errors: 1, text: MAX_BRIEF_TEXT, depth: 0, props: false, stacks }

/**
 * Encodes any thrown value. Never throws: parts that cannot be sent are omitted.
 *
 * An error from another actor keeps its origin, and this actor is appended to its path.
 *
 * @param stacks whether to include stacks, also those of nested and forwarded errors
 * @param fidelity `brief` sends only the class and the start of each string
 */
export function encodeFailure(
  thrown: unknown,
  self: ActorRef,
  stacks: boolean,
  fidelity: Fidelity = 'full',
): EncodedFailure {
  const budget = newBudget(fidelity, stacks)
  if (isRemote(thrown))
    return {
      thrown: encodeThrown(thrown.cause, 0, budget, thrown.remoteStack),
      origin: { name: thrown.origin.name, id: thrown.origin.id },
      path: [...thrown.path.slice(0, MAX_ERROR_DEPTH), self.name],
    }
  return { thrown: encodeThrown(thrown, 0, budget), origin: { name: self.name, id: self.id }, path: [self.name] }
}

/** Rebuilds a peer's failure. @throws ProtocolError if it is malformed */
export function decodeFailure(wire: unknown, meter: HeapMeter = new HeapMeter()): RemoteActorError {
  const failure = record(wire)
  const from = record(failure['origin'])
  const origin = { name: text(from['name']), id: text(from['id']) }
  const path = failure['path']
  const budget = { errors: MAX_ERROR_PARTS, meter }
  const cause = decodeThrown(failure['thrown'], 0, budget, `at actor ${showActor(origin)}`)
  return new RemoteActorError(
    origin,
    Array.isArray(path) ? path.slice(0, MAX_ERROR_DEPTH + 1).map(text) : [],
    cause,
    sentStack(failure['thrown']),
  )
}

/** Encodes an error inside a value. Stacks are omitted, because the receiver is not known here. */
export function encodeErrorValue(error: Error): unknown {
  return encodeThrown(error, 0, newBudget('full', false))
}

/** Rebuilds an error inside a value. @throws ProtocolError if it is malformed */
export function decodeErrorValue(wire: unknown, meter: HeapMeter): unknown {
  return decodeThrown(wire, 0, { errors: MAX_ERROR_PARTS, meter }, 'at another actor')
}

/** Copies a thrown value as it would be sent, without stacks. `replace` gets it, and each cause and error in it. */
export function mapErrors(thrown: unknown, replace: (thrown: unknown) => unknown): unknown {
  return decodeErrorValue(encodeThrown(thrown, 0, { ...newBudget('full', false), replace }), new HeapMeter())
}

/** The class chains of received errors whose class is unknown here. The next receiver may know it. */
const unknownClasses = new WeakMap<Error, string[]>()

/** The stack that came with an error, empty when none did. */
function sentStack(wire: unknown): string {
  const thrown = record(wire)
  return 'error' in thrown ? text(record(thrown['error'])['stack'] ?? '') : ''
}

function encodeThrown(given: unknown, depth: number, budget: Budget, stack?: string): EncodedThrown {
  // At the last level, a SuppressedError would arrive without its parts, so its cause takes its place.
  const kept = depth < budget.depth ? given : (attempt(() => thrownInOrder(given)[0]) ?? given)
  const thrown = budget.replace?.(kept) ?? kept
  if (!isError(thrown)) {
    const sent = budget.props && !isInstance(thrown) ? portable(thrown, depth, budget) : undefined
    return { ...(sent ?? { value: safeText(() => describeError(thrown), budget) }), ...describeId(thrown) }
  }
  budget.errors -= 1
  const error: EncodedError = {
    classes: classChain(thrown),
    name: attempt(() => String(thrown.name))?.slice(0, budget.text) ?? '',
    message: safeText(() => thrown.message, budget),
    props: budget.props ? ownProperties(thrown, depth, budget) : {},
    ...describeSource(thrown),
  }
  if (!isPlain(error.message)) error.exactMessage = new Uint8Array(Buffer.from(error.message, 'utf16le'))
  if (budget.stacks) error.stack = safeText(() => stack ?? thrown.stack ?? '', budget)
  if (depth >= budget.depth) return { error }
  const cause = attempt(() => thrown.cause)
  if (cause !== undefined && budget.errors > 0) error.cause = encodeThrown(cause, depth + 1, budget)
  for (const part of SUPPRESSION) {
    const inner = attempt(() => Object.getOwnPropertyDescriptor(thrown, part))
    if (inner === undefined || inner.enumerable || budget.errors <= 0) continue
    error[part] = encodeThrown(inner.value, depth + 1, budget)
  }
  const errors = attempt(() => (thrown as AggregateError).errors)
  if (Array.isArray(errors)) {
    error.errors = []
    for (const inner of errors) {
      if (budget.errors <= 0 || error.errors.length === MAX_ERROR_PARTS) break
      error.errors.push(encodeThrown(inner, depth + 1, budget))
    }
  }
  return { error }
}

/** @param where the placeholder stack line for an error that has no stack */
function decodeThrown(
  wire: unknown,
  depth: number,
  budget: { errors: number; readonly meter: HeapMeter },
  where: string,
): unknown {
  const thrown = record(wire)
  if (!('error' in thrown)) return noteId(thrown['value'], thrown['id'])
  if (depth > MAX_ERROR_DEPTH) throw new ProtocolError('an error is nested too deep')
  if (--budget.errors < 0) throw new ProtocolError(`an error has more than ${MAX_ERROR_PARTS} errors in it`)
  const encoded = record(thrown['error'])
  const classes = Array.isArray(encoded['classes']) ? encoded['classes'].slice(0, MAX_CLASS_CHAIN).map(text) : []
  const Class = classes.map(errorClass).find((known) => known !== undefined) ?? Error
  const sent = text(encoded['name'])
  const exact = encoded['exactMessage']
  const props = record(encoded['props'])
  const keys = Object.keys(props)
  // In a graph, many errors can share these parts, and each gets a copy.
  budget.meter.spend(COST.instance + COST.entry * keys.length + indexCost(keys))
  const temporal = decodeTemporal(sent, props)
  if (temporal !== undefined) return temporal
  if (exact instanceof Uint8Array) budget.meter.spend(exact.byteLength)
  const message = text(exact instanceof Uint8Array ? Buffer.from(exact).toString('utf16le') : encoded['message'])
  const error = instance(Class, message, sent)
  if (classes[0] !== undefined && errorClass(classes[0]) === undefined) unknownClasses.set(error, classes)
  for (const key of keys.slice(0, MAX_ERROR_PARTS)) if (!RESERVED_KEYS.has(key)) define(error, key, props[key], true)
  // A class that is unknown here, and did not set a name of its own, is still told apart by its class name.
  const name = sent === 'Error' && Class === Error ? (classes[0] ?? sent) : sent
  if (error.name !== name) define(error, 'name', name, false)
  const stack = text(encoded['stack'] ?? '')
  define(error, 'stack', stack === '' ? `${describeError(error)}\n    ${where}` : stack, false)
  noteSource(error, encoded)
  if ('cause' in encoded) define(error, 'cause', decodeThrown(encoded['cause'], depth + 1, budget, where), false)
  for (const part of SUPPRESSION)
    if (part in encoded) define(error, part, decodeThrown(encoded[part], depth + 1, budget, where), false)
  const errors = encoded['errors']
  if (Array.isArray(errors)) {
    budget.meter.spend(COST.slot * Math.min(errors.length, MAX_ERROR_PARTS))
    const inner = errors.slice(0, MAX_ERROR_PARTS).map((part) => decodeThrown(part, depth + 1, budget, where))
    define(error, 'errors', inner, !(error instanceof AggregateError))
  } else if (error instanceof AggregateError) define(error, 'errors', [], false)
  return error
}

/** Creates an instance without running the class's constructor on a peer's data. */
function instance(Class: ErrorClass, message: string, name: string): Error {
  // A DOMException needs internal state from its constructor, which is safe to call with two strings.
  if (Class === DOMException) return new DOMException(message, name)
  // A real error (with V8's error slot) given the class's prototype.
  return Object.setPrototypeOf(new Error(message), Class.prototype as object) as Error
}

function classChain(error: Error): string[] {
  const received = unknownClasses.get(error)
  if (received !== undefined) return received
  const names: string[] = []
  const next = (object: object): object | null => attempt(() => Object.getPrototypeOf(object) as object | null) ?? null
  let prototype = next(error)
  for (let links = 0; prototype !== null && links < MAX_CLASS_CHAIN; links++) {
    const here = prototype
    prototype = next(here)
    // The last one is `Object.prototype`, of whatever realm.
    const id = prototype === null ? undefined : attempt(() => classId(here))
    if (id !== undefined) names.push(id)
  }
  return names
}

const SUPPRESSION = ['error', 'suppressed'] as const
// msgpackr uses `__keys__` internally.
const RESERVED_KEYS = new Set(['name', 'message', 'stack', 'cause', '__proto__', '__keys__'])
/** Properties that callers branch on. They are sent even if a getter or the prototype provides them. */
const CODES = ['code', 'errno', 'status', 'statusCode']

function ownProperties(error: Error, depth: number, budget: Budget): Record<string, unknown> {
  const props: Record<string, unknown> = {}
  // A DOMException derives its code from its name.
  const codes = attempt(() => (error instanceof DOMException ? [] : CODES.filter((key) => key in error))) ?? []
  for (const key of [...new Set([...Object.keys(error), ...codes])].slice(0, MAX_ERROR_PARTS)) {
    if (RESERVED_KEYS.has(key)) continue
    const value = attempt(() => (error as unknown as Record<string, unknown>)[key])
    // `encodeThrown` handles this array.
    if (key === 'errors' && Array.isArray(value)) continue
    const sent = value === undefined ? undefined : portable(value, depth, budget, CODES.includes(key))
    if (sent !== undefined) setOwn(props, key, sent.value)
  }
  // The stack of a remote error is in a property as well.
  if (!budget.stacks && attempt(() => error instanceof RemoteActorError) === true) props['remoteStack'] = ''
  return props
}

/** Prepares a value and the errors in it for encoding. Returns `undefined` if it cannot be sent. A code stays as it is. */
function portable(value: unknown, depth: number, budget: Budget, isCode = false): { value: unknown } | undefined {
  const encodeInner = (error: Error): unknown => {
    if (depth >= budget.depth || budget.errors <= 0) return safeText(() => describeError(error), budget)
    const thrown = encodeThrown(error, depth + 1, budget)
    // A copy passes no wire, whose reader would rebuild the error.
    return budget.replace === undefined ? new ErrorValue(thrown) : decodeErrorValue(thrown, new HeapMeter())
  }
  const showText = hidesValues() && !isCode ? withoutHiddenValues : undefined
  return attempt(() => ({ value: replaceErrors(withoutInstances(value), encodeInner, showText) }))
}

let keepsFields = false

/** Encodes the instances in errors as their fields meanwhile, as a step stores them. */
export function withFieldsOfInstances<T>(encode: () => T): T {
  keepsFields = true
  try {
    return encode()
  } finally {
    keepsFields = false
  }
}

/** Like `transferable()`, but an instance's refusal takes its place, so that the data beside it arrives. */
function withoutInstances(value: unknown): unknown {
  // This throws for settings that hold a client, whose other fields can be secrets.
  const flat = transferable(value, 'error', MAX_VALUE_DEPTH, 'flatten')
  return flat === value || keepsFields ? flat : transferable(value, 'the value', MAX_VALUE_DEPTH, 'replace')
}

function isInstance(thrown: unknown): boolean {
  return !keepsFields && isObject(thrown) && attempt(() => describeInstance(thrown)) !== undefined
}

/** Errors are user objects. A getter that throws loses only its own property. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}

function safeText(read: () => unknown, budget: Budget): string {
  return attempt(() => withoutHiddenValues(String(read())))?.slice(0, budget.text) ?? ''
}

function define(error: Error, key: string, value: unknown, enumerable: boolean): void {
  if (key === '__proto__') return
  Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true })
}

function isRemote(value: unknown): value is RemoteActorError {
  return attempt(() => value instanceof RemoteActorError && isActorRef(value.origin) && isPath(value.path)) === true
}

function isActorRef(value: unknown): value is ActorRef {
  if (typeof value !== 'object' || value === null) return false
  const { name, id } = value as Partial<ActorRef>
  return typeof name === 'string' && typeof id === 'string'
}

function isPath(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((name) => typeof name === 'string')
}

function record(wire: unknown): Record<string, unknown> {
  // A buffer or boxed string would have a key for each of its elements.
  if (Object.prototype.toString.call(wire) === '[object Object]') return wire as Record<string, unknown>
  throw new ProtocolError('an encoded error has the wrong shape')
}

function text(wire: unknown): string {
  if (typeof wire === 'string') return wire.slice(0, MAX_ERROR_TEXT)
  throw new ProtocolError('an encoded error has the wrong shape')
}
