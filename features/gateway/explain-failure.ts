import { ActorDied, Cancelled, NotExposed, NotGranted, RemoteActorError } from '../../node/errors/errors.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
import { readUserCall } from '../../rpc/access/users.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'

/** Rewrites the errors whose text or cause would show a guest addresses, hidden actors, or what else an actor serves. */
export function explainFailure(error: unknown): unknown {
  if (error instanceof ActorDied) {
    const { actor, mayHaveRun, lost } = error
    const how = `the gateway has lost it; the call ${mayHaveRun ? 'may have run' : 'was not sent'}`
    return new ActorDied(actor, how, { mayHaveRun, lost })
  }
  if (!(error instanceof RemoteActorError)) return error
  const { cause, origin, path } = error
  if (wasRefused(error) && cause instanceof NotGranted) return gatewayLacks(cause, origin.name)
  // The gateway's grant ended during the call.
  if (cause instanceof Cancelled && cause.cause instanceof NotGranted) return gatewayLacks(cause.cause, origin.name)
  return cause instanceof NotExposed ? new RemoteActorError(origin, path, notExposed(cause, origin.name), '') : error
}

/** An older release takes the user for a part of the function's name, and has no feeds. */
function notExposed({ functionName }: NotExposed, actor: string): NotExposed {
  const userCall = readUserCall(functionName)
  if (userCall === undefined && functionName !== 'greenroom#entityFeed')
    return new NotExposed(functionName, `${actor} does not expose ${functionName}`)
  const message = `${actor} is too old to serve users or presence: upgrade its greenroom to 0.4.0 or later`
  return new NotExposed(userCall?.functionId ?? functionName, message)
}

/** The guest has the right, but the actor's tree has not granted it to the gateway. */
function gatewayLacks(refusal: NotGranted, actor: string): NotGranted {
  if (refusal.right === undefined) return refusal
  const right = shellQuote(refusal.right)
  return new NotGranted(
    refusal.right,
    `the gateway lacks the right ${right}: ask the operator of ${actor} to run: greenroom grant ID ${right} ` +
      "(ID is the id that 'greenroom can' prints on the gateway's machine)",
  )
}
