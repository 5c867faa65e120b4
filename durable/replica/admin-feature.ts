// Every actor loads this file, so it imports the handlers only when they are used.
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { serve } from '../../rpc/functions/define-builtin.ts'
import {
  ENTITY_ERASE,
  ENTITY_FAILING,
  ENTITY_REPAIR,
  ENTITY_WORK,
  RUN_BLOCKED,
  RUN_PAUSE,
  RUN_QUEUE,
  RUN_REPAIR,
  RUN_RETRY,
  RUN_RETRY_WITH,
  RUN_TREE,
  RUN_TROUBLES,
  RUN_UNSERVED,
  RUN_VALUES,
} from '../admin/builtins.ts'

/** Lets an operator who cannot open the store, as in the dashboard, see and repair timers, sends and runs, and erase. */
export const entityAdmin: Feature = {
  builtins: [
    serve(ENTITY_FAILING, async (runtime: ActorRuntime, _peer, kind, page, withErrors) => {
      const { listFailing } = await import('./serve-work.ts')
      return await listFailing(runtime, kind, { page, withErrors })
    }),
    serve(ENTITY_WORK, async (runtime: ActorRuntime, _peer, kind, key, page, withErrors) => {
      const { listTimers } = await import('./serve-work.ts')
      return await listTimers(runtime, kind, key, { page, withErrors })
    }),
    serve(ENTITY_REPAIR, async (runtime: ActorRuntime, peer, act, kind, key, work, id, as) => {
      const { repair } = await import('./serve-work.ts')
      return await repair(runtime, peer, { act, kind, key, work, id, as })
    }),
    serve(ENTITY_ERASE, async function* (runtime: ActorRuntime, peer, kind, keys) {
      const { serveErase } = await import('./serve-work.ts')
      yield* serveErase(runtime, peer, kind, keys)
    }),
    serve(RUN_TREE, async (runtime: ActorRuntime, _peer, workflow, key, withErrors, folds) => {
      const { serveTree } = await import('./serve-runs.ts')
      return await serveTree(runtime, workflow, key, withErrors, folds)
    }),
    serve(RUN_VALUES, async (runtime: ActorRuntime, _peer, workflow, key, ids) => {
      const { serveValues } = await import('./serve-runs.ts')
      return await serveValues(runtime, workflow, key, ids)
    }),
    serve(RUN_TROUBLES, async (runtime: ActorRuntime, _peer, workflow) => {
      const { serveTroubles } = await import('./serve-runs.ts')
      return await serveTroubles(runtime, workflow)
    }),
    serve(RUN_UNSERVED, async (runtime: ActorRuntime) => {
      const { serveUnserved } = await import('./serve-unserved.ts')
      return await serveUnserved(runtime)
    }),
    serve(RUN_REPAIR, async (runtime: ActorRuntime, peer, act, workflow, key, as) => {
      const { repairRun } = await import('./serve-runs.ts')
      return await repairRun(runtime, peer, { act, workflow, key, as })
    }),
    serve(RUN_RETRY, async function* (runtime: ActorRuntime, peer, ...args) {
      const [workflow, key, id, from, ignoreCleanUp, as] = args
      const { serveRetry } = await import('./serve-runs.ts')
      yield await serveRetry(runtime, peer, { workflow, key, id, from, ignoreCleanUp, as })
    }),
    serve(RUN_RETRY_WITH, async function* (runtime: ActorRuntime, peer, ...args) {
      const [workflow, key, id, from, ignoreCleanUp, as, _takesWarning, restartChildren, dryRun] = args
      const { serveRetry } = await import('./serve-runs.ts')
      const flags = { from, ignoreCleanUp, restartChildren, dryRun }
      yield await serveRetry(runtime, peer, { workflow, key, id, as, ...flags })
    }),
    serve(RUN_PAUSE, async function* (runtime: ActorRuntime, peer, act, workflow, tenant, as, id) {
      const { servePause } = await import('./serve-runs.ts')
      yield await servePause(runtime, peer, { act, workflow, tenant, as, id })
    }),
    serve(RUN_QUEUE, async (runtime: ActorRuntime, _peer, workflow) => {
      const { serveQueue } = await import('./serve-runs.ts')
      return await serveQueue(runtime, workflow)
    }),
    serve(RUN_BLOCKED, async (runtime: ActorRuntime) => {
      const { serveBlocked } = await import('./serve-runs.ts')
      return await serveBlocked(runtime)
    }),
  ],
}
