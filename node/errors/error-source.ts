// Tells the errors that are meant for pages and guests from all others. Only the actor that throws an error is sure to
// have its class, so the answer travels with the error.
import { randomBytes } from 'node:crypto'
import { isRegistered } from './error-classes.ts'
import { GreenroomError } from './errors.ts'
import { isObject } from './is-error.ts'

/**
 * - `app`: it has `expose: true`, or its class is registered.
 * - `request`: greenroom says what has become of a request, and tells nothing of the data.
 * - `unforeseen`: any other.
 */
export type ErrorSource = 'app' | 'request' | 'unforeseen'

export interface SentSource {
  source?: ErrorSource
  /** Confirms `app`, which the last release has guessed from the stack. */
  isMarked?: true
  /** Its {@link privateFields}. */
  hides?: string[]
  /** Set once it has been logged. */
  id?: string
}

const REQUEST_CODES: ReadonlySet<string> = new Set([
  'CANCELLED',
  'CHILD_CANCELLED',
  'DEADLINE_EXCEEDED',
  'DRAINING',
  'ERASED',
  'INTERNAL_ERROR',
  'KEY_MOVED',
  'LAGGED',
  'LIMIT_EXCEEDED',
  'NO_MEMBER',
  'NOT_EXPOSED',
  'NOT_GRANTED',
  'NOT_STARTED',
  'REMOTE_ACTOR_ERROR',
  'TASK_FAILED',
])
/** Callers tell errors apart by these, so no `toJSON` hides them. */
const ALWAYS_SHOWN = /^(?:name|message|code)$/
const ID_BYTES = 6

const sources = new WeakMap<object, ErrorSource>()
const notedFields = new WeakMap<Error, readonly unknown[]>()
const ids = new WeakMap<object, string>()
let isSilent = false

export function sourceOf(thrown: unknown): ErrorSource {
  if (!isObject(thrown)) return 'unforeseen'
  try {
    const noted = sources.get(thrown)
    if (noted === 'request' || (thrown instanceof GreenroomError && REQUEST_CODES.has(thrown.code))) return 'request'
    if ('expose' in thrown) return thrown.expose === true ? 'app' : 'unforeseen'
    return noted ?? (isRegistered(thrown) ? 'app' : 'unforeseen')
  } catch {
    // A getter or a proxy has thrown.
    return 'unforeseen'
  }
}

/** The fields that an error's `toJSON` leaves out or changes. Members get them, but no page or guest does. */
export function privateFields(error: Error): string[] {
  const fields = Object.keys(error).filter((key) => !ALWAYS_SHOWN.test(key))
  try {
    if (!('toJSON' in error)) return fields.filter((key) => notedFields.get(error)?.includes(key))
    const json = JSON.stringify(error)
    return fields.filter((key) => !json.includes(JSON.stringify({ [key]: error[key as keyof Error] }).slice(1, -1)))
  } catch {
    // Nothing tells which fields it would have shown.
    return fields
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
export function describeSource(error: Error): SentSource {
  if (isSilent) return {}
  const [source, hides] = [sourceOf(error), privateFields(error)]
  return {
    source,
    ...(source === 'app' && { isMarked: true }),
    ...(hides.length > 0 && { hides }),
    ...describeId(error),
  }
}

/** The field to send with any thrown value. */
export function describeId(thrown: unknown): { id?: string } {
  const id = isObject(thrown) && !isSilent ? ids.get(thrown) : undefined
  return id === undefined ? {} : { id }
}

/** Reverses {@link describeSource}. Pages and some stored errors have none of its fields. */
export function noteSource(error: Error, { source, isMarked, hides, id }: Record<string, unknown>): void {
  if (source === 'request' || source === 'unforeseen' || (source === 'app' && isMarked === true))
    sources.set(error, source)
  if (Array.isArray(hides)) notedFields.set(error, hides)
  noteId(error, id)
}

/** Reverses {@link describeId}. */
export function noteId<T>(thrown: T, id: unknown): T {
  if (isObject(thrown) && typeof id === 'string' && /^[0-9a-f]{1,32}$/.test(id)) ids.set(thrown, id)
  return thrown
}
