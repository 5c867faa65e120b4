// Keeps the unforeseen errors of runs from the users who see their states.
import { GreenroomError } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import { hideErrors, logIfUnforeseen } from '../../rpc/codec/hide-errors.ts'
import type { Kind } from '../kind/kind.ts'
import type { RunState } from '../kind/run-state.ts'

const IN_LOG = "the service's log says why"

/** Call it before a run's error is stored, which then has the id of this log line. */
export function logForUsers(kind: Kind, key: string, error: unknown): void {
  if (kind.allow !== undefined) logIfUnforeseen(kind, `the run ${JSON.stringify(key)} of ${kind.name}`, error)
}

/** The state that a user gets, or from which `view` makes theirs. */
export function runForUser(state: RunState): RunState {
  const { error, waitingFor, problem } = state
  const hidden = error === undefined ? undefined : hideErrors(error)
  // Only an error is stored with its id.
  const shown = isError(error)
    ? hidden?.shown
    : hidden && new GreenroomError('INTERNAL_ERROR', `it has failed: ${IN_LOG}`)
  return {
    ...state,
    ...(shown !== undefined && { error: shown }),
    ...(waitingFor?.isUnforeseen === true && { waitingFor: { ...waitingFor, error: `it has failed: ${IN_LOG}` } }),
    ...(problem !== undefined && { problem: `it cannot go on: ${IN_LOG}` }),
  }
}
