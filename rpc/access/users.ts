// How a call names the user for whom it is made. Browsers run this file too.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { type OptionType, showGiven } from '../../node/input/read-options.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isBuiltin } from '../functions/define-builtin.ts'

/** The `length` of a user's name. @limit Pages */
const MAX_USER_NAME = 256
/** A third part of a function id. Every gateway refuses it from a guest. */
const USER_PART = '#user='

/** Spares the calls of other programs a look-up. */
let hasUserScopes = false

/** A gateway's decision on the errors that come in the states of runs. */
export interface ErrorScreen {
  /** A random text that no user knows. Replicas mark the views to choose from with it. */
  readonly tag: string
  isShown(part: unknown): boolean
  /** Logs an error under the id of its hidden part. */
  logHidden(what: string, error: unknown, part: unknown): void
}

/** Every call of an exposed function or an entity that is made in this scope, or below it, is this user's. */
export class UserScope extends CancelScope {
  readonly user: string
  readonly screen: ErrorScreen | undefined

  constructor(parent: CancelScope, user: string, screen?: ErrorScreen) {
    super(parent)
    this.user = user
    this.screen = screen
    hasUserScopes = true
  }
}

/** The user for whom the calls of a scope are made. */
export function actingUser(scope: CancelScope | undefined): string | undefined {
  return userScopeOf(scope)?.user
}

/** Undefined unless the scope is a user's, at a gateway. */
export function errorScreenOf(scope: CancelScope): ErrorScreen | undefined {
  return userScopeOf(scope)?.screen
}

function userScopeOf(scope: CancelScope | undefined): UserScope | undefined {
  return hasUserScopes ? scope?.lineage().find((one) => one instanceof UserScope) : undefined
}

/** The function id to send for a call that is made in a scope. */
export function withUser(functionId: string, scope: CancelScope | undefined): string {
  const user = actingUser(scope)
  return user === undefined || isBuiltin(functionId) ? functionId : functionId + USER_PART + encodeURIComponent(user)
}

/** Reverses {@link withUser}. Returns undefined for an id without a user. */
export function readUserCall(sentId: string): { readonly functionId: string; readonly user: string } | undefined {
  const at = sentId.indexOf(USER_PART, sentId.indexOf('#') + 1)
  if (at === -1) return undefined
  return { functionId: sentId.slice(0, at), user: decodeURIComponent(sentId.slice(at + USER_PART.length)) }
}

export const userType: OptionType<string> = (user, path) => {
  if (typeof user === 'string' && !user.isWellFormed())
    throw new InvalidArgument(`${path} has half of a surrogate pair: use toWellFormed()`)
  if (typeof user === 'string' && user !== '' && user.length <= MAX_USER_NAME) return user
  const cure = typeof user === 'number' ? ': convert it with String()' : ''
  // An object may be the user's whole record, with their password's hash.
  const shown = typeof user === 'object' && user !== null ? 'an object: give its id' : showGiven(user)
  throw new InvalidArgument(`${path} must be a text of 1 to ${MAX_USER_NAME} characters, got ${shown}${cure}`)
}
