import { logLostError } from '../../node/actor/lost-errors.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { keyFunctions, ROUTING_ARGUMENTS } from './exposed.ts'
import type { CallMeta, InterceptedCall, Interceptor } from './intercept.ts'

/** Whether an error of `next()` must reach the caller, even if an interceptor throws another. */
type IsFinal = (error: unknown) => boolean

/** Runs `perform` at most once, inside the interceptors. Settles only after it has. */
export function runInterceptors(
  interceptors: readonly Interceptor[],
  given: InterceptedCall,
  perform: () => Promise<unknown>,
  isFinal: IsFinal,
): Promise<unknown> {
  // An assignment to another field would have no effect, so it throws.
  const call = Object.freeze({
    functionId: given.functionId,
    kind: given.kind,
    peer: given.peer,
    get args(): readonly unknown[] {
      const isRouted = keyFunctions.has(given.functionId) && typeof given.args[0] === 'number'
      return Object.freeze(isRouted ? given.args.slice(ROUTING_ARGUMENTS) : given.args)
    },
    get meta(): CallMeta {
      return given.meta
    },
    set meta(meta: CallMeta) {
      if (Object.prototype.toString.call(meta) !== '[object Object]')
        throw new InvalidArgument('call.meta takes a plain object, as in call.meta = { token }')
      // Later interceptors must not write into an object that other calls share.
      given.meta = { ...meta }
    },
  })
  const runFrom = (index: number): Promise<unknown> =>
    index === interceptors.length ? perform() : runOne(interceptors[index]!, call, () => runFrom(index + 1), isFinal)
  return runFrom(0)
}

async function runOne(
  interceptor: Interceptor,
  call: InterceptedCall,
  proceed: () => Promise<unknown>,
  isFinal: IsFinal,
): Promise<unknown> {
  let failure: ErrorOptions | undefined
  const misuse = (what: string): Error => new InvalidArgument(`an interceptor of ${call.functionId} ${what}`, failure)
  let inner: Promise<unknown> | undefined
  let mayProceed = true
  const next = (given?: unknown): Promise<unknown> => {
    if (!mayProceed) return handled(Promise.reject(misuse('called next() twice or too late: call it once')))
    mayProceed = false
    inner = given === undefined || given === null ? proceed() : Promise.reject(refusalOf(given, call))
    inner.catch((cause: unknown) => {
      failure = { cause }
    })
    return inner
  }
  let returned: unknown
  try {
    returned = await interceptor(call, next)
  } catch (thrown) {
    throw inner === undefined ? thrown : await chooseError(call, inner, thrown, isFinal)
  } finally {
    mayProceed = false
  }
  if (inner === undefined) throw misuse('did not call next(): return next(), or throw to refuse the call')
  const result = await inner
  if (returned !== undefined && !Object.is(returned, result))
    throw misuse('cannot replace the result of the call, which has run: return the result of next()')
  return result
}

/** A library such as p-queue passes an argument that nobody meant as a refusal, so the error also names that cure. */
function refusalOf(given: unknown, { functionId }: InterceptedCall): Error {
  if (given instanceof Error || Error.isError(given)) return given
  const cure = 'next() with an argument refuses, so write () => next() where a library calls it'
  const shown = typeof given === 'string' ? given : `a value of type ${typeof given}`
  return new GreenroomError('INTERCEPTOR_REFUSED', `an interceptor refused ${functionId}: ${shown} (${cure})`, {
    cause: given,
  })
}

/** Waits for the call of an interceptor that has thrown, and returns the error to pass on. */
async function chooseError(
  { functionId }: InterceptedCall,
  inner: Promise<unknown>,
  thrown: unknown,
  isFinal: IsFinal,
): Promise<unknown> {
  const [outcome] = await Promise.allSettled([inner])
  if (outcome.status === 'fulfilled' || outcome.reason === thrown || !isFinal(outcome.reason)) return thrown
  // Each `break` cancels a stream, so a wrapped cancel is not worth a warning.
  if (!isAnyCancellationError(outcome.reason))
    logLostError(`an interceptor of ${functionId} can replace only the function's own error, but threw`, thrown)
  return outcome.reason
}

/** An interceptor may leave the promise of `next()` alone. The call's outcome is reported without it. */
function handled(promise: Promise<unknown>): Promise<unknown> {
  promise.catch(() => {})
  return promise
}
