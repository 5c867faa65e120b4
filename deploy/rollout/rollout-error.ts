import { GreenroomError, InvalidArgument, RemoteActorError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { reasonOf } from '../../nursery/inspect/ask-all.ts'
import { showName } from '../../node/actor/show-name.ts'
import type { HostRef } from '../policy/plan.ts'

/** A deploy or a rollback that has failed, or cannot begin. */
export class RolloutError extends GreenroomError {
  /** The host that it has failed on, if any. */
  readonly host: HostRef | undefined

  constructor(code: string, message: string, host?: HostRef) {
    super(code, message)
    this.host = host
  }
}

/** An error that names the host, with the code of the host's own error. @throws Cancelled if the caller is */
export function failureOn(host: HostRef, error: unknown): RolloutError {
  currentScope().throwIfCancelled()
  // The project's own errors, such as a secret file, concern no host.
  if (error instanceof InvalidArgument) throw error
  const cause = error instanceof RemoteActorError ? error.cause : error
  const { code } = (cause ?? {}) as { code?: unknown }
  const message = `${showName(host)}: ${reasonOf(cause)}`
  return new RolloutError(typeof code === 'string' ? code : 'DEPLOY_FAILED', message, { name: host.name, id: host.id })
}
