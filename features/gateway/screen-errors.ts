// Shows pages and guests only the errors that are meant for them, whether thrown or inside a value.
import { randomUUID } from 'node:crypto'
import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { idOfError, sourceOf } from '../../node/errors/error-source.ts'
import { Cancelled, RemoteActorError } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import type { ErrorScreen } from '../../rpc/access/users.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { replaceErrors } from '../../rpc/codec/error-value.ts'
import { mapErrors } from '../../rpc/codec/error-codec.ts'
import { errorsIn, hideErrors, logHidden } from '../../rpc/codec/hide-errors.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import { argumentFailures } from '../../rpc/streams/argument-streams.ts'
import { explainFailure } from './explain-failure.ts'
import type { GuestAccess } from './guest-access.ts'

/** One for all users, so that a replica sends their equal views once. */
const CHOICES_TAG = randomUUID()
const READS_STATES = /#\$(?:read|watch|list)$/
const IN_LOG = "the service's log says why"

/** Returns the error of a request as the page or guest may see it. */
export function screenFailure(account: GuestAccess, functionId: string, thrown: unknown): unknown {
  const error = explainFailure(thrown)
  // The gateway's own errors, and refusals, come before any code of the application has run. An argument's is the caller's.
  if (!(error instanceof RemoteActorError) || wasRefused(error) || argumentFailures.has(error)) return error
  const { cause } = error
  const shown = screen(account, `${functionId} in ${error.origin.name}`, withoutReasons(cause))
  return shown === cause ? error : new RemoteActorError(error.origin, error.path, shown, '')
}

/** Returns an encoded result, item or state with its errors as the page or guest may see them. */
export function screenValue(account: GuestAccess, functionId: string, bytes: Uint8Array): Uint8Array {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const readsStates = account.user === undefined && READS_STATES.test(functionId)
  // This spares most values a second walk. Each encoded error has the first key, and each run's state the second.
  if (!text.includes('classes') && !(readsStates && text.includes('startedAt'))) return bytes
  const value = decode(bytes)
  if (readsStates) screenRuns(account, functionId, value)
  // A run's state keeps the reason of its cancel, which a user may have given.
  const keepsOwn = READS_STATES.test(functionId)
  const screenPart = (error: Error): unknown => screen(account, functionId, withoutReasons(error, keepsOwn))
  return encode(replaceErrors(transferable(value, functionId), screenPart))
}

/** A replica's refusal is a reply, whose message may name the database. */
export function screenReply(reply: unknown): unknown {
  const { code } = Object(reply) as { code?: unknown }
  return code === 'UNAVAILABLE' || code === 'STORE_FAILED'
    ? { code, message: `the store has failed: ${IN_LOG}` }
    : reply
}

/** The reason for a cancel can quote the error that has failed a nursery. */
function withoutReasons(thrown: unknown, keepsOwn = false): unknown {
  const hasReason = (part: unknown): part is Cancelled => part instanceof Cancelled && !(keepsOwn && part === thrown)
  if (!errorsIn(thrown).some(hasReason)) return thrown
  return mapErrors(thrown, (part) => (hasReason(part) ? new Cancelled(part.by, 'the service has stopped it') : part))
}

export function errorScreen(account: GuestAccess): ErrorScreen {
  return {
    tag: CHOICES_TAG,
    isShown: (part) => isShown(part, account),
    logHidden: (what, error, part) => logHidden(account.quota, what, idOfError(part), error),
  }
}

/** Logs what it hides. Each quota has its own rate, so that one caller's failures do not keep another's out of the log. */
function screen(account: GuestAccess, what: string, thrown: unknown): unknown {
  const { quota, user } = account
  const hidden = hideErrors(thrown, (part) => !isShown(part, account))
  const who = user === undefined ? `the invitation ${quota.id}` : `the user ${JSON.stringify(user)}`
  if (hidden?.id !== undefined) logHidden(quota, `${what}, for ${who},`, hidden.id, thrown)
  return hidden === undefined ? thrown : hidden.shown
}

/** A replica takes a guest's read for a member's. So its reply, routed or not, has the texts of a run's errors. */
function screenRuns(account: GuestAccess, functionId: string, reply: unknown): void {
  const parts = [reply].flat(2).map((part) => Object(part) as Record<string, unknown>)
  for (const { items } of parts.filter((part) => functionId.endsWith('#$list') && 'isLast' in part))
    for (const row of items as [string, Uint8Array][]) row[1] = screenValue(account, functionId, row[1])
  for (const run of parts.flatMap((part) => [part, Object(part['state']) as typeof part])) {
    if (!(run['startedAt'] instanceof Date)) continue
    if (run['threwValue'] === true) run['error'] = screen(account, functionId, run['error'])
    // That right shows these texts in the log and in a run's tree too.
    if (account.allows('logs')) continue
    const wait = Object(run['waitingFor']) as typeof run
    if (wait['type'] === 'retry' && 'error' in wait) wait['error'] = `it has failed: ${IN_LOG}`
    if (run['status'] === 'stuck' && 'problem' in run) run['problem'] = `it cannot go on: ${IN_LOG}`
  }
}

function isShown(thrown: unknown, { showError }: GuestAccess): boolean {
  const source = sourceOf(thrown)
  // A page needs the errors about its request to decide whether to try again.
  if (source === 'request' || showError === undefined) return source !== 'unforeseen'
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
