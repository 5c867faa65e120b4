// Decides whether a page repeats a request to an entity. It does no I/O, and reads no clock.
import { isReplicaLost, PAGE_REPLICA_WAIT_MS } from '../durable/routing/retry-policy.ts'
import { GreenroomError, LimitExceeded, NotExposed, RemoteActorError } from '../node/errors/errors.ts'
import { refusesFunction, wasRefused } from '../rpc/caller/refusals.ts'

/** A rollout or an operator can end these. */
const FAULTS_OF_THE_STORE: ReadonlySet<unknown> = new Set(['STORE_FAILED', 'STORE_MISMATCH', 'STATE_TOO_NEW'])

/** What the earlier attempts of one request have shown. */
export interface RetryState {
  /** The pauses since the last progress. */
  readonly pauses: number
  readonly mayHaveRun: boolean
  /** Whether a watch or stream has yielded a value. */
  readonly hasBegun: boolean
  /** When the wait for a first replica ends. */
  readonly waitsUntil?: number
  /** By peer id, the errors of members that lack the function. */
  readonly refusals: ReadonlyMap<string, unknown>
}

/** An attempt has failed at a gateway that routes it, in the search for a member, or at a member. */
export type Failure =
  | { readonly at: 'gateway' | 'directory'; readonly error: unknown }
  | { readonly at: 'member'; readonly error: unknown; readonly peerId: string }

export const FIRST_ATTEMPT: RetryState = { pauses: 0, mayHaveRun: false, hasBegun: false, refusals: new Map() }

export function afterProgress(state: RetryState): RetryState {
  return { ...state, pauses: 0, mayHaveRun: true, hasBegun: true }
}

/** Returns the state for the next attempt, or undefined if the request fails with this error. @param now in milliseconds */
export function afterError(state: RetryState, failure: Failure, now: number): RetryState | undefined {
  const { error } = failure
  if (failure.at !== 'member' && error instanceof GreenroomError && error.code === 'NO_MEMBER')
    return afterNoMember(state, now)
  if (failure.at === 'directory') return isReplicaLost(error) ? state : undefined

  const sent = { ...state, mayHaveRun: state.mayHaveRun || !wasRefused(error) }
  // During a deploy, only some members have a new function.
  if (failure.at === 'member' && (refusesFunction(error) || error instanceof NotExposed))
    return { ...sent, refusals: new Map([...state.refusals, [failure.peerId, error]]) }
  if (isReplicaLost(error)) return sent
  if (failure.at === 'member') return undefined
  return isStoreAway(error) || (state.hasBegun && mayPass(error)) ? sent : undefined
}

/** `NO_MEMBER` says that a call has not run. So a call that may have run goes on waiting. */
function afterNoMember(state: RetryState, now: number): RetryState | undefined {
  const { mayHaveRun, waitsUntil = now + PAGE_REPLICA_WAIT_MS } = state
  return mayHaveRun || now <= waitsUntil ? { ...state, waitsUntil } : undefined
}

function isStoreAway(error: unknown): boolean {
  const cause = causeOf(error)
  return cause?.code === 'STORE_FAILED' && 'isTransient' in cause && cause.isTransient === true
}

/** Whether a watch that has worked may work again. */
function mayPass(error: unknown): boolean {
  // After a reconnect, the lost connection's watches count until the gateway notices.
  return error instanceof LimitExceeded || FAULTS_OF_THE_STORE.has(causeOf(error)?.code)
}

function causeOf(error: unknown): GreenroomError | undefined {
  return error instanceof RemoteActorError && error.cause instanceof GreenroomError ? error.cause : undefined
}
