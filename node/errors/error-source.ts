// Tells the errors that a user may see from those that nobody has foreseen. Only the actor that throws an error has its
// stack, so the answer travels with the error.
import { randomBytes } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { GreenroomError } from './errors.ts'
import { isError } from './is-error.ts'
import { isInPackage } from './stack-place.ts'

/**
 * - `app`: the application's own code has thrown it.
 * - `request`: greenroom says what has become of a request, and tells nothing of the data.
 * - `unforeseen`: it is from a package, from Node, or from greenroom about anything else.
 */
export type ErrorSource = 'app' | 'request' | 'unforeseen'

const REQUEST_CODES: ReadonlySet<string> = new Set([
  'CANCELLED',
  'CHILD_CANCELLED',
  'DEADLINE_EXCEEDED',
  'DRAINING',
  'ERASED',
  'LAGGED',
  'LIMIT_EXCEEDED',
  'NO_MEMBER',
  'NOT_EXPOSED',
  'NOT_GRANTED',
  'NOT_STARTED',
  'REMOTE_ACTOR_ERROR',
  'TASK_FAILED',
])
/** Assertions and native code raise these with the application's line at the top of the stack. */
const NATIVE_CODE = /^(?:ERR_(?:ASSERTION|SQLITE_|OSSL_|CRYPTO_|INVALID_ARG_|INVALID_URL)|SQLITE_)/
/** So do these packages, which remove their own lines from the stack. */
const PACKAGES_NAME = /^(?:\$?ZodError|AssertionError)$/
const FRAME = '\n    at '
const ID_BYTES = 6

const sources = new WeakMap<Error, ErrorSource>()
const ids = new WeakMap<object, string>()
let isSilent = false

export function sourceOf(thrown: unknown): ErrorSource {
  try {
    if (isError(thrown)) return sources.get(thrown) ?? classify(thrown, thrown.stack)
    // Other values have no stack. Some database clients give their errors as plain objects.
    return isObject(thrown) && 'message' in thrown ? 'unforeseen' : 'app'
  } catch {
    // A getter or a proxy has thrown.
    return 'unforeseen'
  }
}

/** Lets users see an error of greenroom that is only about their own request. */
export function aboutRequest<T>(error: T): T {
  if (error instanceof Error) sources.set(error, 'request')
  return error
}

/** The id under which an error is logged. It is the same in every actor that the error reaches afterwards. */
export function idOfError(thrown: unknown): string {
  const id = describeId(thrown).id ?? randomBytes(ID_BYTES).toString('hex')
  noteId(thrown, id)
  return id
}

/** Runs `encode` without sources and ids, which differ between equal errors and between releases. */
export function withoutSources<T>(encode: () => T): T {
  isSilent = true
  try {
    return encode()
  } finally {
    isSilent = false
  }
}

/** The fields to send with an error. */
export function describeSource(error: Error): { source?: ErrorSource; id?: string } {
  return isSilent ? {} : { source: sourceOf(error), ...describeId(error) }
}

/** The field to send with any thrown value. */
export function describeId(thrown: unknown): { id?: string } {
  const id = isObject(thrown) && !isSilent ? ids.get(thrown) : undefined
  return id === undefined ? {} : { id }
}

/** Reverses {@link describeSource}. Pages and some stored errors have neither field. @param stack empty if none was sent */
export function noteSource(error: Error, { source, id }: Record<string, unknown>, stack: string): void {
  const isKnown = source === 'app' || source === 'request' || source === 'unforeseen'
  sources.set(error, isKnown ? source : guess(error, stack))
  noteId(error, id)
}

/** Reverses {@link describeId}. */
export function noteId<T>(thrown: T, id: unknown): T {
  if (isObject(thrown) && typeof id === 'string' && /^[0-9a-f]{1,32}$/.test(id)) ids.set(thrown, id)
  return thrown
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

/** Without a stack, only an error that has nothing but a message passes for the application's. */
function guess(error: Error, stack: string): ErrorSource {
  return stack === '' && Object.keys(error).length === 0 ? 'app' : classify(error, stack)
}

function classify(error: Error, stack: unknown): ErrorSource {
  if (error instanceof GreenroomError && REQUEST_CODES.has(error.code)) return 'request'
  const frame = topFrame(error, stack)
  if (frame === undefined || isInPackage(frame) || isNative(error) || PACKAGES_NAME.test(error.name))
    return 'unforeseen'
  return error instanceof GreenroomError && isInLibrary(frame) ? 'unforeseen' : 'app'
}

/** Undefined if it has no file, as in `JSON.parse`. */
function topFrame({ message }: Error, stack: unknown): string | undefined {
  // A message can quote a user's text, which must not pass for a frame.
  if (typeof stack !== 'string' || String(message).includes(FRAME)) return undefined
  const frame = stack.split(FRAME, 2)[1]?.split('\n', 1)[0]
  return frame !== undefined && /:\d+\)?$/.test(frame) ? ` ${frame}` : undefined
}

function isNative(error: Error): boolean {
  const { code } = error as { code?: unknown }
  return error instanceof DOMException || 'syscall' in error || (typeof code === 'string' && NATIVE_CODE.test(code))
}

/** A linked copy of greenroom is outside `node_modules`. */
function isInLibrary(frame: string): boolean {
  const library = new URL('../..', import.meta.url)
  return frame.includes(library.href) || frame.includes(fileURLToPath(library))
}
