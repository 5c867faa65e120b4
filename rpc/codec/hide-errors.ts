// Keeps unforeseen errors from pages and guests. A database's error can quote another user's row, and an assertion a hidden value.
import { warnWhole } from '../../node/actor/warn-rarely.ts'
import { idOfError, privateFields, sourceOf } from '../../node/errors/error-source.ts'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import { mapErrors } from './error-codec.ts'

/** What a page or guest gets in place of a thrown value. */
export interface Hidden {
  readonly shown: unknown
  /** The id that `shown` names. Undefined if it lacks only private fields. */
  readonly id: string | undefined
}

function isUnforeseen(thrown: unknown): boolean {
  return sourceOf(thrown) === 'unforeseen'
}

/**
 * Copies a thrown value with a plain failure in place of each hidden error, at any depth, and of each error that quotes one.
 * The others lose their private fields. Returns undefined if nothing is hidden.
 */
export function hideErrors(thrown: unknown, isHidden: (part: unknown) => boolean = isUnforeseen): Hidden | undefined {
  const hidden = hiddenIn(thrown, isHidden)
  if (hidden.length === 0 && !errorsIn(thrown).some((part) => isError(part) && privateFields(part).length > 0))
    return undefined
  const id = hidden.length === 0 ? undefined : idOfError(hidden[0])
  const quotesHidden = (error: unknown): boolean =>
    errorsIn(error).some((inner) => hidden.includes(inner) && quotes(error, inner))
  const shown = mapErrors(thrown, (part) => (hidden.includes(part) || quotesHidden(part) ? plainFailure(id!) : part))
  for (const error of errorsIn(shown).filter(isError))
    for (const key of privateFields(error)) Reflect.deleteProperty(error, key)
  return { shown, id }
}

/** Plain data in a field `errors`, as of a validation, is shown or hidden with its owner, like any other field. */
export function hiddenIn(thrown: unknown, isHidden: (part: unknown) => boolean = isUnforeseen): unknown[] {
  const parts = errorsIn(thrown)
  const owners = parts.filter((part): part is AggregateError => isError(part) && Object.keys(part).includes('errors'))
  const listed = new Set(owners.flatMap(({ errors }): unknown[] => errors))
  return parts.filter((part) => (isError(part) || !listed.has(part)) && isHidden(part))
}

/** Gives an unforeseen error its id, and logs it with its stack. @param source what shares the log's rate limit */
export function logIfUnforeseen(source: object, what: string, thrown: unknown): void {
  const hidden = hiddenIn(thrown)
  if (hidden.length > 0) logHidden(source, what, idOfError(hidden[0]), thrown)
}

export function logHidden(source: object, what: string, id: string, thrown: unknown): void {
  warnWhole(
    source,
    'pages',
    `${what} has failed with the id ${id} (to show an error, set expose: true on it, and quote no hidden cause):`,
    thrown,
  )
}

function plainFailure(id: string): Error {
  const error = new GreenroomError('INTERNAL_ERROR', `the service has failed: its log has the cause under the id ${id}`)
  return Object.assign(error, { id })
}

function quotes(outer: unknown, inner: unknown): boolean {
  const texts = [messageOf(inner), describeError(inner)]
  return texts.some((text) => text !== '' && messageOf(outer).includes(text))
}

function messageOf(thrown: unknown): string {
  const message = (thrown as Partial<Error> | undefined)?.message
  return typeof message === 'string' ? message : ''
}

/** The value itself, and all causes and errors that would be sent with it. */
export function errorsIn(thrown: unknown): unknown[] {
  const errors = new Set<unknown>()
  mapErrors(thrown, (error) => {
    errors.add(error)
    return error
  })
  return [...errors]
}
