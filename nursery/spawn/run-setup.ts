import {
  ActorDied,
  BootFailed,
  Cancelled,
  DeadlineExceeded,
  describeDeath,
  describeError,
  RemoteActorError,
} from '../../node/errors/errors.ts'
import { asCause, because } from '../../node/history/causes.ts'
import { CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { SET_UP } from './builtins.ts'
import type { ActorProcess } from '../process/actor-process.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import type { Setup } from '../process/setup-options.ts'
import { withBootTimeout } from '../process/boot-timeout.ts'

/**
 * Runs a booted child's set-up, and stops the child if that fails.
 *
 * @throws BootFailed or Cancelled, only after the process has exited
 */
export async function setUpChild(
  runtime: ActorRuntime,
  process: ActorProcess,
  target: Target,
  setup: Setup,
): Promise<void> {
  // A cancel of the start stops the process. A restart must not inherit the deadline of the first start.
  const scope = CancelScope.beside(runtime.scope)
  void process.exited.then(() => scope.cancel('it has exited'))
  // A process that is slow to exit closes its connection first, so the call's own error would hide the crash.
  let crash: ActorDied | undefined
  void process.crashed.then((death) => {
    crash = death
  })
  try {
    await untilCancelled(scope, scope.run(callSetup, runtime, target, setup))
  } catch (error) {
    const { name, endedFor } = process
    // An error in the clean-up after a cancel is still reported.
    const hasThrown = error instanceof RemoteActorError && !(error.cause instanceof Cancelled)
    if (endedFor !== undefined && !hasThrown) {
      await process.exited
      noteInterrupted(endedFor, `setting up ${name}`)
      throw endedFor
    }
    const callError = hasThrown ? error : (crash ?? error)
    const failure = setupFailure(name, setup, scope.cancelled ? await whyExited(process) : callError)
    if (process.planned === undefined && !(failure.cause instanceof Cancelled)) process.history?.failed(failure)
    await process.end(because(new Cancelled(runtime.self.name, 'its set-up failed'), asCause(failure)))
    throw failure
  }
}

async function whyExited({ exited, name }: ActorProcess): Promise<unknown> {
  return (await exited).death ?? new Cancelled(name, 'it was asked to end')
}

/** Has an actor run its set-up, and waits until this one sees it in its groups. */
export async function callSetup(runtime: ActorRuntime, target: Target, setup: Setup): Promise<void> {
  const portal = runtime.rpc.portal(target).with({ timeoutMs: setup.timeoutMs })
  const joined = await portal.call(setup.builtin ?? SET_UP.id, setup.functionId, setup.groups, ...setup.args)
  if (Array.isArray(joined) && joined.length > 0) await runtime.discovery.whenRegistered(target.id, joined)
}

/** Explains an error of {@link callSetup}. */
export function setupFailure(name: string, { functionId, timeoutMs }: Setup, error: unknown): BootFailed {
  const fail = (how: string, cause: unknown): BootFailed => new BootFailed(name, how, { cause })
  const its = `its set-up ${functionId}`
  if (error instanceof DeadlineExceeded) {
    const how = `${its} did not return within ${timeoutMs} ms (setupTimeoutMs extends this)`
    return withBootTimeout(fail(how, error), { phase: 'set-up', ms: timeoutMs })
  }
  if (error instanceof ActorDied) return fail(`${describeDeath(error, name)} during ${its}`, error.cause ?? error)
  // An error that came from a further actor stays wrapped.
  const cause = error instanceof RemoteActorError && error.path.length === 1 ? error.cause : error
  return fail(`${its} ${cause instanceof Cancelled ? 'was stopped' : 'failed'}: ${describeError(cause)}`, cause)
}
