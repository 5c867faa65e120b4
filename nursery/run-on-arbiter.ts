import { waitForLeadership, type Leadership } from '../discovery/arbiter/leadership.ts'
import { memberDiscovery } from '../discovery/shell/discovery.ts'
import { checkActorName } from '../node/input/actor-name.ts'
import { containFailure } from '../node/actor/contain-failure.ts'
import { currentActor } from '../node/actor/current-actor.ts'
import { InvalidArgument } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../node/input/read-options.ts'
import { cancelScope } from '../node/scopes/timeouts.ts'
import { checkModules, type ExposedModule } from '../rpc/functions/exposed.ts'
import { openNursery } from './nursery.ts'
import { arbiterWorkers, warnOfIdleArbiters } from './warn-idle-arbiter.ts'

/** Options for `runOnArbiter` with a module. */
export interface RunOnArbiterOptions {
  /** Name of the actor that serves the module, 1 to 256 bytes. Default: the module's namespace. */
  readonly name?: string
}

const RUN_ON_ARBITER_OPTIONS: OptionTypes<RunOnArbiterOptions> = { name: option.checkedBy(checkActorName) }

/**
 * Runs a function or serves a module on one root at a time: the current arbiter. A cancel point.
 *
 * Every root of the mesh must call it. While the arbiter is one that has not, such as `greenroom up`, the work runs
 * nowhere, and the callers warn after 10 s. Prefer {@link singleton}, which runs in one of its callers.
 *
 * A function runs in this process whenever this root is the arbiter, and is cancelled before the arbiter's lease
 * expires. After an orderly stop, the next arbiter starts once the work has ended. Otherwise it waits one lease: 1.5 s in
 * profile `loopback`, 3 s in `lan` and 10 s in `wan`. While there is no arbiter, the callers warn as `claim` does.
 *
 * A module is served by an actor that runs while this root is the arbiter, supervised with `one-for-one`. Its
 * `statespace.leadership` is `{ term, token }`, unless the root's statespace has that key. Either way, errors are
 * thrown here and cancelling the caller stops the work.
 *
 * Two roots never run the work under valid leases at once. Work can still overrun its lease if
 * it ignores cancellation or its root is frozen. Send `leadership.token` with every external write, and have the
 * resource reject lower tokens.
 *
 * @returns the function's result, if this root is still the arbiter then; a module runs until cancelled
 * @throws the error of the function or actor
 * @throws InvalidArgument if called in an actor that is not a root
 * @throws Cancelled if the current scope is cancelled
 * @throws GreenroomError `NO_ACTOR` if this process is not an actor
 * @example
 * ```ts
 * await runOnArbiter(async ({ token, signal }) => {
 *   while (!signal.aborted) await cleanUp(token)
 * })
 * ```
 */
export function runOnArbiter<T>(work: (leadership: Leadership) => T | Promise<T>): Promise<T>
export function runOnArbiter(module: ExposedModule, options?: RunOnArbiterOptions): Promise<never>
export async function runOnArbiter<T>(
  work: ExposedModule | ((leadership: Leadership) => T | Promise<T>),
  options: RunOnArbiterOptions = {},
): Promise<T> {
  const checked = readOptions('runOnArbiter', options, RUN_ON_ARBITER_OPTIONS)
  const body = typeof work === 'function' ? work : serve<T>(work, checked)
  const discovery = memberDiscovery()
  arbiterWorkers.add(discovery)
  const stopWarning = warnOfIdleArbiters(discovery)
  return await runWhileArbiter(body).finally(stopWarning)
}

async function runWhileArbiter<T>(body: (leadership: Leadership) => T | Promise<T>): Promise<T> {
  for (;;) {
    const leadership = await waitForLeadership()
    try {
      const { cancelled, value } = await cancelScope(async (scope) => {
        const stop = (): void => scope.cancel("the arbiter's leadership was lost")
        if (leadership.signal.aborted) stop()
        else leadership.signal.addEventListener('abort', stop, { once: true })
        return await containFailure('the work of runOnArbiter', () => body(leadership))
      })
      if (!cancelled && !leadership.signal.aborted) return value
    } catch (error) {
      // The work may notice the lost lease before the cancel arrives. Treat that like the cancel.
      if (!leadership.signal.aborted || error !== leadership.signal.reason) throw error
    } finally {
      leadership.leave()
    }
  }
}

function serve<T>(module: ExposedModule, options: RunOnArbiterOptions): (leadership: Leadership) => Promise<T> {
  if (typeof module !== 'object' || module === null)
    throw new InvalidArgument(
      `runOnArbiter takes a function or a module returned by expose(), got ${showGiven(module)}`,
    )
  checkModules([module])
  const { name = module.namespace } = options
  checkActorName(name)
  return async ({ term, token }) =>
    await openNursery<T>(
      async (nursery) => {
        const statespace = { leadership: { term, token }, ...currentActor().statespace }
        await nursery.startActor(name, { modules: [module], statespace })
        return undefined as T
      },
      { strategy: 'one-for-one' },
    )
}
