// Keeps the errors of runs from the users who may not see them: unforeseen ones, or those that `showError` refuses.
import { warnRarely } from '../../../node/actor/warn-rarely.ts'
import { idOfError, sourceOf } from '../../../node/errors/error-source.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { isError } from '../../../node/errors/is-error.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { mapErrors } from '../../../rpc/codec/error-codec.ts'
import { errorsIn, hiddenIn, hideErrors, logIfUnforeseen } from '../../../rpc/codec/hide-errors.ts'
import { type Kind, kinds } from '../../kind/kind.ts'
import type { RunState } from '../../kind/run-state.ts'
import type { ViewChoice, ViewChoices } from '../../kind/view-choices.ts'
import { pack, toBytes } from '../../store/format.ts'

const IN_LOG = "the service's log says why"
const HAS_FAILED = `it has failed: ${IN_LOG}`
/** The encoded error that a step keeps until its retry, for `showError`. A larger one is hidden. @limit Internal */
const MAX_RETRY_ERROR_BYTES = 2_048

type WaitingFor = NonNullable<RunState['waitingFor']>

/** The part of a step's stored failure that decides whether users get its text. */
interface RetryError {
  readonly isUnforeseen?: boolean
  readonly thrown?: Uint8Array | undefined
}

/** The encoded error of the step that a run will retry. It is kept outside the state, because callers get only the error's text. */
const retryErrors = new WeakMap<WaitingFor, Uint8Array>()

/** Logs an error that users will not see. Call it before storing the error, so that the stored error has the log line's id. */
export function logForUsers(kind: Kind, key: string, error: unknown): void {
  if (kind.allow === undefined) return
  giveIds(error)
  logIfUnforeseen(kind, `the run ${JSON.stringify(key)} of ${kind.name}`, error)
}

/** The fields to store with the text of a step's error. */
export function describeRetryError(workflow: string, error: unknown): RetryError {
  const isUnforeseen = hiddenIn(error).length > 0
  if (kinds.get(workflow)?.allow === undefined) return { isUnforeseen }
  giveIds(error)
  // The copy lacks the parts that cannot be stored.
  const thrown = toBytes(
    pack(
      mapErrors(error, (part) => part),
      'error',
    ),
  )
  return thrown.length > MAX_RETRY_ERROR_BYTES ? { isUnforeseen } : { isUnforeseen, thrown }
}

/** A gateway may hide any part, and must log it under the same id at each read. */
function giveIds(error: unknown): void {
  for (const part of errorsIn(error)) idOfError(part)
}

/** Lets {@link viewChoices} find the error of the step that a state waits for. */
export function withRetryError(waitingFor: WaitingFor, failed: RetryError | undefined): WaitingFor {
  if (failed?.thrown !== undefined) retryErrors.set(waitingFor, failed.thrown)
  return waitingFor
}

/** The state that a user gets by default, or from which `view` makes theirs. */
export function runForUser(state: RunState): RunState {
  return hideInState(state, state.waitingFor?.isUnforeseen === true)
}

/** The views from which a gateway chooses. Undefined if the state has no error. */
export function viewChoices(kind: Kind, state: RunState, user: string, tag: string): ViewChoices | undefined {
  const { waitingFor } = state
  if (state.error === undefined && waitingFor?.error === undefined) return undefined
  const stored = waitingFor && retryErrors.get(waitingFor)
  const error = stored === undefined ? state.error : decode(stored)
  const isKnown = error !== undefined
  const parts = isKnown ? errorsIn(error) : []
  const choices = waysToHide(parts).map((hidden): ViewChoice => {
    const isHidden = (part: unknown): boolean => hidden.includes(parts.indexOf(part))
    const shown = hideInState(state, !isKnown || hiddenIn(error, isHidden).length > 0, isHidden)
    return [hidden, encodeView(kind, shown, user)]
  })
  return [tag, toBytes(pack(error, 'error')), choices]
}

/** Hides nothing, the unforeseen parts, all but the outermost, or all. An error without a cause has two ways. */
function waysToHide(parts: readonly unknown[]): number[][] {
  const all = [...parts.keys()].filter((at) => sourceOf(parts[at]) !== 'request')
  const unforeseen = all.filter((at) => sourceOf(parts[at]) === 'unforeseen')
  const distinct = new Map([[], unforeseen, all.slice(1), all].map((way) => [way.join(), way]))
  return [...distinct.values()].toSorted((one, other) => one.length - other.length)
}

function encodeView(kind: Kind, state: RunState, user: string): Uint8Array {
  const { view } = kind.workflow!
  try {
    return toBytes(pack(view === undefined ? state : view(state, user), 'view'))
  } catch (error) {
    // The gateway may choose another view, so this must not fail the request.
    const what = `a user may get only a run's status, because 'view' of ${kind.name} has failed on a form of its error`
    warnRarely(view ?? kind, 'pages', what, error)
    return toBytes(pack({ status: state.status }, 'view'))
  }
}

/** @param isHidden asked about each part of the run's own error. Default: whether it is unforeseen. */
function hideInState(state: RunState, hidesRetry: boolean, isHidden?: (part: unknown) => boolean): RunState {
  const { error, waitingFor, problem } = state
  const hidden = error === undefined ? undefined : hideErrors(error, isHidden)
  // Only an error is stored with its id.
  const shown = isError(error) ? hidden?.shown : hidden && new GreenroomError('INTERNAL_ERROR', HAS_FAILED)
  return {
    ...state,
    ...(shown !== undefined && { error: shown }),
    ...(hidesRetry && waitingFor !== undefined && { waitingFor: { ...waitingFor, error: HAS_FAILED } }),
    ...(problem !== undefined && { problem: `it cannot go on: ${IN_LOG}` }),
  }
}
