import { visible } from '../../node/actor/safe-text.ts'
import { ActorDied, DeadlineExceeded, GreenroomError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'

/** Maximum actors that one request to many queries concurrently. @limit Internal */
export const MAX_ASKED_AT_ONCE = 64
/** Default timeout for each actor, in milliseconds. */
export const ANSWER_MS = 1_000
/** Wait of a cancelled observer request for the callee to stop. @limit Observing */
// A frozen one would use up the usual second.
export const OBSERVER_ACK_MS = 50

/** An actor that failed, refused or did not answer in time. */
export interface Unanswered<Actor> {
  readonly actor: Actor
  readonly value?: undefined
  /** The reason, with control characters escaped. */
  readonly silent: string
  readonly error: unknown
  /** Whether the asker lacks a right. */
  readonly isRefused: boolean
}

export type Answer<Actor, T> =
  | { readonly actor: Actor; readonly value: T; readonly silent?: undefined }
  | Unanswered<Actor>

/**
 * Asks each actor, and returns one answer for each, in their order. Failures, refusals and timeouts are answers.
 *
 * @throws Cancelled if the caller is cancelled, which says nothing about the actors
 */
export async function askAll<Actor, T>(
  actors: readonly Actor[],
  ask: (actor: Actor) => Promise<T>,
  timeoutMs: number = ANSWER_MS,
): Promise<Answer<Actor, T>[]> {
  const scope = currentScope()
  const answers = await mapConcurrently(actors, MAX_ASKED_AT_ONCE, async (actor): Promise<Answer<Actor, T>> => {
    try {
      scope.throwIfCancelled()
      return { actor, value: await askWithin(timeoutMs, async () => await ask(actor)) }
    } catch (error) {
      return { actor, silent: reasonOf(error), error, isRefused: isNotGranted(error) }
    }
  })
  await scope.checkpoint()
  return answers
}

/** Makes one request, which a cancel ends promptly. @throws DeadlineExceeded */
export async function askWithin<T>(timeoutMs: number, ask: () => Promise<T>): Promise<T> {
  return await failAfterLoopTime(timeoutMs, async () => {
    currentScope().ackMs = OBSERVER_ACK_MS
    return await ask()
  })
}

export function unanswered<Actor>(answers: readonly Answer<Actor, unknown>[]): Unanswered<Actor>[] {
  return answers.filter((answer) => answer.silent !== undefined)
}

/** The values of all answers. @throws the error of the first actor that gave none */
export function allValues<T>(answers: readonly Answer<unknown, T>[]): T[] {
  return answers.map((answer) => {
    if (answer.silent !== undefined) throw answer.error
    return answer.value
  })
}

/** Whether a call got no answer, as opposed to an error in reply. */
export function isSilence(error: unknown): boolean {
  if (error instanceof ActorDied) return true
  return error instanceof GreenroomError && (error.code === 'DEADLINE_EXCEEDED' || error.code === 'ACTOR_TOO_SLOW')
}

/** Says why a request has no answer. */
export function reasonOf(error: unknown): string {
  if (error instanceof DeadlineExceeded) return `no answer within ${error.ms} ms`
  return (error instanceof Error ? error.message : String(error)).split('\n').map(visible).join('\n')
}
