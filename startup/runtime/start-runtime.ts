import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { isTrace, tracing } from '../../node/scopes/tracing.ts'
import { injectorOf } from '../../features/chaos/chaos-builtins.ts'
import { prepareChildEntry } from '../../nursery/process/child-entry.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import {
  activateRuntime,
  announceActor,
  type Boot,
  createActor,
  dialParent,
  followAddresses,
  loadModules,
  serveCalls,
  startNetwork,
} from './boot-stages.ts'
import { createRuntime } from './create-runtime.ts'
import type { Extension } from '../../nursery/runtime/feature.ts'
import type { RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import { Teardown } from '../../nursery/runtime/teardown.ts'
import { findTracing, recordJoin } from '../../nursery/runtime/telemetry.ts'

/** Boots a root or a child. Resolves after its first sync with the mesh. */
export async function startRuntime(
  options: RuntimeOptions,
  extensions: readonly Extension[] = [],
): Promise<ActorRuntime> {
  const at = Date.now()
  await findTracing()
  const from = isTrace(options.trace) ? options.trace : tracing?.trace
  const record = (error?: unknown): void => {
    if (options.isWarmUp !== true) recordJoin(options, at, from, error)
  }
  try {
    // An actor lives longer than the scope that it may have been started in.
    const started = await outsideScopes(async () => await runStages(options, extensions))
    record()
    return started
  } catch (error) {
    record(error)
    throw error
  }
}

/** Each stage registers its own teardown. Teardowns run in reverse order, when a later stage fails or the actor stops. */
async function runStages(options: RuntimeOptions, extensions: readonly Extension[]): Promise<ActorRuntime> {
  // The search for the children's entry file overlaps with all stages.
  const childEntry = options.carriers === undefined ? prepareChildEntry() : undefined
  const boot: Boot = { options, extensions, scope: new CancelScope(), teardown: new Teardown() }
  boot.teardown.add(() => boot.scope.close())
  try {
    const host = await startNetwork(boot)
    const local = createActor(boot, host)
    const calls = await serveCalls(boot, local)
    // The handshake mostly waits for the other process, so it overlaps with loading the modules.
    const parentStream = dialParent(boot, host)
    const namespaces = await loadModules(boot, local, calls)
    for (const extension of extensions) await extension.beforeAnnounce?.(host, local.metadata)
    const discovery = await announceActor(boot, local, calls, namespaces, parentStream)
    const runtime = createRuntime(boot, local, calls, discovery)
    for (const extension of extensions) await extension.beforeJoin?.(runtime)
    activateRuntime(boot, runtime)
    await Promise.all([discovery.joined(), childEntry])
    if (options.linkRule !== undefined) await (await injectorOf(runtime)).apply(options.linkRule)
    followAddresses(boot, runtime)
    // Most children start no actors, so they fill their pool only at their first spawn.
    if (options.startMethod === 'warm' && options.depth === 0) runtime.carriers.warmUp()
    return runtime
  } catch (error) {
    boot.scope.cancel('the actor did not start')
    await boot.teardown.run()
    throw error
  }
}
