// Keeps unforeseen errors from users. A database's error can quote another user's row, and an assertion a hidden value.
import { warnWhole } from '../../node/actor/warn-rarely.ts'
import { idOfError, sourceOf } from '../../node/errors/error-source.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { mapErrors } from './error-codec.ts'

/** What a user gets in place of a thrown value. */
export interface Hidden {
  readonly shown: unknown
  /** The id that `shown` names. */
  readonly id: string
}

function isUnforeseen(thrown: unknown): boolean {
  return sourceOf(thrown) === 'unforeseen'
}

/**
 * Copies a thrown value with a plain failure in place of each hidden error, at any depth, and of each error that quotes one.
 * Returns undefined if nothing is hidden.
 */
export function hideErrors(thrown: unknown, isHidden: (part: unknown) => boolean = isUnforeseen): Hidden | undefined {
  const hidden = errorsIn(thrown).filter(isHidden)
  if (hidden.length === 0) return undefined
  const id = idOfError(hidden[0])
  const quotesHidden = (error: unknown): boolean =>
    errorsIn(error).some((inner) => hidden.includes(inner) && quotes(error, inner))
  const shown = mapErrors(thrown, (error) => (hidden.includes(error) || quotesHidden(error) ? plainFailure(id) : error))
  return { shown, id }
}

export function hasUnforeseen(thrown: unknown): boolean {
  return errorsIn(thrown).some(isUnforeseen)
}

/** Gives an unforeseen error its id, and logs it with its stack. @param source what shares the log's rate limit */
export function logIfUnforeseen(source: object, what: string, thrown: unknown): void {
  const first = errorsIn(thrown).find(isUnforeseen)
  if (first !== undefined) logHidden(source, what, idOfError(first), thrown)
}

export function logHidden(source: object, what: string, id: string, thrown: unknown): void {
  warnWhole(source, 'pages', `${what} has failed with the id ${id}:`, thrown)
}

function plainFailure(id: string): Error {
  const error = new GreenroomError('INTERNAL_ERROR', `the service has failed: its log has the cause under the id ${id}`)
  return Object.assign(error, { id })
}

function quotes(outer: unknown, inner: unknown): boolean {
  return messageOf(inner) !== '' && messageOf(outer).includes(messageOf(inner))
}

function messageOf(thrown: unknown): string {
  const message = typeof thrown === 'string' ? thrown : (thrown as Partial<Error> | undefined)?.message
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
