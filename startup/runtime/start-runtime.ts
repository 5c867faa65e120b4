import { CancelScope, currentScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { isTrace, tracing } from '../../node/scopes/tracing.ts'
import { prepareChildEntry, runningBundle } from '../../nursery/process/child-entry.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import {
  activateRuntime,
  announceActor,
  type Boot,
  chooseProfile,
  createActor,
  dialParent,
  followAddresses,
  loadModules,
  serveCalls,
  openNetwork,
} from './boot-stages.ts'
import { createRuntime } from './create-runtime.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import type { RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import { Teardown } from '../../nursery/runtime/teardown.ts'
import { findTracing, recordJoin } from '../../nursery/runtime/telemetry.ts'
import { BUILTINS, FEATURES } from '../features.ts'
import { Builtins } from '../../rpc/functions/builtins.ts'
import { joinedActors } from '../../rpc/functions/intercept.ts'

/** Boots a root or a child, with its features. Resolves after its first sync with the mesh. */
export async function startRuntime(
  options: RuntimeOptions,
  teardown: Teardown = new Teardown(),
): Promise<ActorRuntime> {
  let runtime: ActorRuntime | undefined
  try {
    const hooks: FeatureHooks[] = []
    for (const feature of FEATURES) hooks.push((await feature.start?.(options, { options, teardown })) || {})
    const joined = Promise.withResolvers<ActorRuntime>()
    const builtins = Builtins.serving(BUILTINS, joined.promise)
    runtime = await traceJoin({ options, hooks, builtins, teardown })
    joined.resolve(runtime)
    // Among actors that share a process, only the scope tells which one is current.
    const scope = options.sharesProcess === true ? runtime.scope : currentScope()
    for (const hook of hooks) await scope.run((actor) => hook.afterJoin?.(actor), runtime)
    joinedActors.add(runtime.actor)
    return runtime
  } catch (error) {
    await (runtime?.stop('the actor did not start') ?? teardown.run())
    throw error
  }
}

async function traceJoin(start: Omit<Boot, 'scope'>): Promise<ActorRuntime> {
  const { options } = start
  const at = Date.now()
  await findTracing()
  const from = isTrace(options.trace) ? options.trace : tracing?.trace
  const record = (error?: unknown): void => {
    if (options.isWarmUp !== true) recordJoin(options, at, from, error)
  }
  try {
    // An actor lives longer than the scope that it may have been started in.
    const started = await outsideScopes(async () => await runStages({ ...start, scope: new CancelScope() }))
    record()
    return started
  } catch (error) {
    record(error)
    throw error
  }
}

/** Each stage registers its own teardown. Teardowns run in reverse order, when a later stage fails or the actor stops. */
async function runStages(boot: Boot): Promise<ActorRuntime> {
  const { options, hooks } = boot
  // The search for the children's entry file overlaps with all stages.
  const childEntry = options.carriers === undefined ? prepareChildEntry() : undefined
  boot.teardown.add(() => boot.scope.close())
  // A program is not our process, so it gets no exit listener that could do this.
  if (options.depth === 0) boot.teardown.add(() => runningBundle?.saveCompiled())
  try {
    const network = await openNetwork(boot)
    const local = createActor(boot, network)
    const calls = await serveCalls(boot, local)
    // The handshake mostly waits for the other process, so it overlaps with loading the modules.
    const parentStream = dialParent(boot, network)
    const namespaces = await loadModules(boot, local, calls)
    const withProfile = await chooseProfile(boot, local, calls)
    for (const hook of hooks) await hook.beforeAnnounce?.(network, local.metadata)
    // A served function that looked up actors before the first sync would find none.
    const holdsCalls = options.depth === 0 && options.hasSetup !== true
    if (holdsCalls) calls.rpc.holdCalls()
    const discovery = await announceActor(withProfile, local, calls, namespaces, parentStream)
    const runtime = createRuntime(withProfile, local, calls, discovery)
    for (const hook of hooks) await hook.beforeJoin?.(runtime)
    activateRuntime(boot, runtime)
    await Promise.all([discovery.joined(), childEntry])
    for (const hook of hooks) await hook.afterSync?.(runtime)
    if (holdsCalls) calls.rpc.releaseCalls()
    followAddresses(boot, runtime)
    // Most children start no actors, so they fill their pool only at their first spawn.
    if (options.startMethod === 'warm' && options.depth === 0) runtime.carriers.pool?.fill()
    return runtime
  } catch (error) {
    boot.scope.cancel('the actor did not start')
    await boot.teardown.run()
    throw error
  }
}
