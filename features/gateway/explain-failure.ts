import { ActorDied, Cancelled, NotExposed, NotGranted, RemoteActorError } from '../../node/errors/errors.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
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
  if (!(cause instanceof NotExposed)) return error
  const plain = new NotExposed(cause.functionName, `${origin.name} does not expose ${cause.functionName}`)
  return new RemoteActorError(origin, path, plain, '')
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
