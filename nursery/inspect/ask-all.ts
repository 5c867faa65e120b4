import { visible } from '../../node/actor/safe-text.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { ActorDied, type ActorRef, DeadlineExceeded, GreenroomError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'
import { cancelScope } from '../../node/scopes/timeouts.ts'
import { refOf } from '../../nursery/events/observed.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'

/** Maximum actors that one request to many queries concurrently. @limit Internal */
export const MAX_ASKED_AT_ONCE = 64
/** Default timeout for each actor, in milliseconds. */
const ANSWER_MS = 1_000
/** How long an observer waits for a cancelled request to end. @limit Internal */
// A frozen one would use up the usual second.
export const OBSERVER_ACK_MS = 50
/** How long an observer waits for one root before it also dials the next. The first to answer becomes its gate. */
const HEAD_START_MS = 250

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

/** Finds a root that answers, and prefers those earlier in the list. Without one, returns their errors. A cancel point. */
export async function firstToAnswer<Root>(
  roots: readonly Root[],
  ask: (root: Root) => Promise<unknown>,
): Promise<{ readonly root: Root | undefined; readonly failures: readonly unknown[] }> {
  const failures: unknown[] = []
  let root: Root | undefined
  await cancelScope(async (scope) => {
    currentScope().ackMs = OBSERVER_ACK_MS
    const attempt = async (tried: Root): Promise<void> => {
      try {
        await ask(tried)
        root ??= tried
        scope.cancel('another root has answered')
      } catch (error) {
        failures.push(error)
      }
    }
    const attempts: Promise<void>[] = []
    for (const tried of roots) {
      if (scope.signal.aborted) break
      attempts.push(attempt(tried))
      await waitAtMost(HEAD_START_MS, attempts.at(-1))
    }
    await Promise.all(attempts)
  })
  currentScope().throwIfCancelled()
  return { root, failures }
}

const triedRoots = new WeakMap<GreenroomError, readonly ActorRef[]>()

/** Records which roots did not answer, in the error of an observer that finds no gate. */
export function withRootsTried(error: GreenroomError, tried: readonly ActorRef[]): GreenroomError {
  triedRoots.set(error, tried.map(refOf))
  return error
}

/** The roots that did not answer, if the error came from {@link withRootsTried}. */
export function rootsTriedIn(error: unknown): readonly ActorRef[] | undefined {
  return error instanceof GreenroomError ? triedRoots.get(error) : undefined
}
