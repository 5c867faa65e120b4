import { randomUUID } from 'node:crypto'
import { warnRarely, warnWhole } from '../../node/actor/warn-rarely.ts'
import { idOfError, sourceOf } from '../../node/errors/error-source.ts'
import { RemoteActorError, showActor } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import type { ErrorScreen } from '../../rpc/access/users.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import { hideErrors, logHidden } from '../../rpc/codec/hide-errors.ts'
import { keepDefault, type PageSettings } from './page-options.ts'

type ShowError = PageSettings['showError']

/** One for all users, so that a replica sends their equal views once. */
const CHOICES_TAG = randomUUID()

export interface FailedRequest {
  readonly functionId: string
  readonly user: string
  /** The user's quota, so that one user's failures do not keep another's out of the log. */
  readonly source: object
}

/** Returns the error of a user's request as the page may see it, and logs it if that leaves something out. */
export function screenFailure(error: unknown, request: FailedRequest, showError: ShowError): unknown {
  // The gateway's own errors, and refusals, come before any code of the application has run.
  if (!(error instanceof RemoteActorError) || wasRefused(error)) return error
  const { cause, origin, path } = error
  const hidden = hideErrors(cause, (one) => !isShown(one, showError))
  const what = `${request.functionId} in ${showActor(origin)}, for the user ${JSON.stringify(request.user)},`
  if (hidden === undefined) {
    // These are usually bugs, of which only the user would learn.
    if (cause instanceof TypeError || cause instanceof ReferenceError)
      warnWhole(request.source, 'pages', `${what} has failed:`, cause)
    return error
  }
  logHidden(request.source, what, hidden.id, cause)
  return new RemoteActorError(origin, path, hidden.shown, '')
}

/** Undefined without a `showError`, because replicas apply the default. @param source the user's quota */
export function errorScreen(showError: ShowError, source: object): ErrorScreen | undefined {
  if (showError === keepDefault) return undefined
  return {
    tag: CHOICES_TAG,
    isShown: (part) => isShown(part, showError),
    logHidden: (what, error, part) => logHidden(source, what, idOfError(part), error),
  }
}

function isShown(thrown: unknown, showError: ShowError): boolean {
  const source = sourceOf(thrown)
  // A page needs these to decide whether to try again.
  if (source === 'request') return true
  try {
    const answer: unknown = showError(
      isError(thrown) ? thrown : new Error('a value that is no Error', { cause: thrown }),
    )
    return answer === undefined ? source === 'app' : answer === true
  } catch (fault) {
    warnRarely(showError, 'pages', "an error was hidden from a page, because 'showError' has failed", fault)
    return false
  }
}
