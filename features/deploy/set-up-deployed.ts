// Runs in the deployed actor.
import { pause } from '../../node/async/wait-at-most.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { NurseryRecorder } from '../../nursery/events/report.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { checkSetupFunction } from '../../nursery/process/setup-options.ts'
import { setUpSelf } from '../../nursery/spawn/serve-setup.ts'
import { type ExposedFunction, exposedNamespace } from '../../rpc/functions/exposed.ts'

/** A deployed actor must live this long before it joins its groups and takes calls. @limit Shipping */
// A port in use or a missing variable shows within this time, but not during the import.
const SETTLE_MS = 1_000

/** Begins the main function, and waits until the actor has shown that it stays up. Returns its groups. */
export async function setUpDeployed(
  runtime: ActorRuntime,
  peer: string,
  groups: unknown,
  main: string | undefined,
): Promise<readonly string[]> {
  return await setUpSelf(runtime, peer, groups, async () => {
    // An error of the task is uncaught, and so ends the actor.
    if (main !== undefined) void runTask(runtime, findMain(runtime, main))
    await pause(SETTLE_MS, { scopes: [currentScope()] })
  })
}

/** The actor waits for the task's clean-up when it stops, as for a nursery. */
async function runTask(runtime: ActorRuntime, { id, call }: ExposedFunction): Promise<void> {
  const scope = currentScope()
  try {
    const recorder = new NurseryRecorder(runtime.self.name)
    await runtime.track({ scope, recorder, runningBody: id }, async () => await call())
  } catch (error) {
    // An uncaught cancellation would be ignored, and leave the actor without its task.
    if (scope.cancelled || !isAnyCancellationError(error)) throw error
    throw new Error(`${id} was cancelled`, { cause: error })
  }
}

/** Accepts `serve`, `shop#serve` and `my-package/shop#serve`. */
function findMain({ discovery, self }: ActorRuntime, main: string): ExposedFunction {
  const namespaces = discovery.state.registry.get(self.id)?.modules ?? []
  const all = namespaces.flatMap((namespace) => [...(exposedNamespace(namespace)?.values() ?? [])])
  const ending = main.includes('#') ? `/${main}` : `#${main}`
  const exact = all.filter(({ id }) => id === main)
  const [found, other] = exact.length > 0 ? exact : all.filter(({ id }) => id.endsWith(ending))
  if (found === undefined || other !== undefined)
    throw new InvalidArgument(`--main ${main} must name one exposed function of ${all.map(({ id }) => id).join(', ')}`)
  checkSetupFunction(found, true)
  return found
}
