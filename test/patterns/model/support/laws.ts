// The model: what the docs promise about the end of a call, as a function of the scenario and of the recorded facts.
import type { Step } from './board.ts'
import type { Scenario } from './scenarios.ts'

/** How a call ended for its caller. */
export interface Ending {
  /** `result`, `the cancel`, an error's code, or `remote` and the kind of a `RemoteActorError`'s cause. */
  readonly kind: string
  readonly message?: string
  readonly mayHaveRun?: boolean
}

export interface CallFacts {
  readonly ending: Ending
  readonly steps: readonly Step[]
}

export interface Facts {
  readonly first: CallFacts
  readonly second: CallFacts
  /** The lines that both programs have logged. */
  readonly log: readonly string[]
}

/** The errors of a call whose actor stops, or whose connection breaks. */
const STOPPED = ['ACTOR_DIED', 'remote CANCELLED', 'remote DRAINING']
/** The errors that a function may meet while it reads its argument or waits. */
const INTERRUPTED = ['CANCELLED', 'ACTOR_DIED']
const MAX_ATTEMPTS = 3

/** Lists the laws that the facts break. */
export function brokenLaws(scenario: Scenario, facts: Facts): string[] {
  const broken = (['first', 'second'] as const).flatMap((name) =>
    [...lawsOfCall(scenario, name, facts[name])].map((law) => `${name} call: ${law}`),
  )
  if (scenario.event === 'drain' && facts.log.some((line) => /\bdied\b/.test(line)))
    broken.push('a drain is logged as a death')
  return broken
}

function* lawsOfCall(scenario: Scenario, name: 'first' | 'second', { ending, steps }: CallFacts): Generator<string> {
  const count = (step: Step): number => steps.filter((one) => one === step).length
  const runs = count('started')
  const allowed = allowedEndings(scenario, name)
  if (!allowed.includes(ending.kind)) yield `it ended with ${ending.kind}, not with ${allowed.join(' or ')}`
  if (ending.kind === 'result' && count('answers') === 0) yield 'it has a result that no function gave'
  if (runs > (scenario.retries ? MAX_ATTEMPTS : 1)) yield `it ran ${runs} times`
  const isSaidUnstarted =
    ending.mayHaveRun === false || ['NO_MEMBER', 'NO_WORKER', 'remote DRAINING'].includes(ending.kind)
  if (isSaidUnstarted && runs > 0) yield 'it ran, although its error says that it did not'
  if (isSaidUnstarted && hasSpare(scenario) && !scenario.streamsArgument)
    yield 'it never started, and went nowhere else'
  // An actor that stops in order can say which of the calls that have reached it did not start.
  const stopsInOrder = scenario.event === 'stray rejection' || scenario.event === 'SIGTERM'
  if (
    name === 'first' &&
    scenario.moment === 'queued' &&
    scenario.value === 'small' &&
    stopsInOrder &&
    scenario.target === 'actor'
  )
    if (runs === 0 && !isSaidUnstarted) yield 'it never started, and its error does not say so'
  if (scenario.event === 'drain' && ending.kind !== 'result' && runs > 0) yield 'a drain has cut it off'
  if (scenario.event === 'drain' && mayMissDrain(scenario, name) && ending.kind !== 'result' && !isSaidUnstarted)
    yield 'it came too late for a drain, and its error does not say that it never started'
  for (const step of steps)
    if (step.startsWith('failed with ') && !INTERRUPTED.some((code) => step.endsWith(` ${code}`)))
      yield `its function ${step}`
  if (['cancel', 'timeout', 'drain'].includes(scenario.event) && count('ended') < runs) yield 'its function never ended'
}

function allowedEndings(scenario: Scenario, name: 'first' | 'second'): string[] {
  const { way, event, moment, retries } = scenario
  if (event === 'cancel' || event === 'timeout') {
    if (name === 'second') return ['result']
    // A pool's own timeout starts with the task.
    if (event === 'timeout' && way === 'pool' && moment === 'queued' && !scenario.isOtherForm) return ['result']
    // A result that was on its way may still be delivered.
    return ['result', event === 'cancel' ? 'the cancel' : 'DEADLINE_EXCEEDED']
  }
  if (event === 'drain' && mayMissDrain(scenario, name)) return ['result', 'ACTOR_DIED', 'remote DRAINING']
  if (event === 'drain' && (hasSpare(scenario) || name === 'first')) return ['result']
  if (retries && (hasSpare(scenario) || event === 'cut link')) return ['result']
  // A guest's service has no member while the gateway is gone.
  const ofService = scenario.usesService && !hasSpare(scenario) ? ['NO_MEMBER'] : []
  return ['result', ...(event === 'cut link' ? ['ACTOR_DIED'] : STOPPED), ...ofService]
}

/**
 * Whether a guest's call may reach the gateway after an actor's drain has begun, and cannot go to another actor. The
 * actor does not wait for such a call, so that no guest can delay a drain.
 */
function mayMissDrain(scenario: Scenario, name: 'first' | 'second'): boolean {
  const { way, target, moment, streamsArgument } = scenario
  if (way !== 'guest' || target !== 'actor') return false
  // A stream can be sent only once.
  if (name === 'second') return hasSpare(scenario) && streamsArgument
  // A call reaches the gateway with the last byte of a plain value, but before the first item of a stream.
  return !hasSpare(scenario) && moment === 'argument in transit' && !streamsArgument
}

/** Whether another actor can take the call. */
function hasSpare({ way, usesService, target }: Scenario): boolean {
  return way === 'guest' ? usesService && target === 'actor' : way !== 'portal'
}
