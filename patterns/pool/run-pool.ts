import { areaLog } from '../../node/actor/log.ts'
import { Cancelled } from '../../node/errors/errors.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { CancelScope, currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { dependOn } from '../../node/scopes/open-work.ts'
import { failNursery, markAsPool, openNursery } from '../../nursery/nursery.ts'
import { asOrderly } from '../../nursery/process/orderly-end.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { loadPlacement } from '../../nursery/spawn/spawn.ts'
import { type Layered, layerOptions, NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { DeferredStream } from '../../rpc/caller/deferred-stream.ts'
import { withIterationError } from '../../rpc/caller/portal.ts'
import { closeOnThrow } from '../../rpc/caller/take-arguments.ts'
import { type AnyFunction, exposedFunction } from '../../rpc/functions/exposed.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import { poolMap } from './pool-map.ts'
import { type PoolOpener, poolSettings, TASK_OPTIONS } from './pool-settings.ts'
import { PoolTask } from './pool-task.ts'
import type { Pool, PoolOptions, PoolResult, PoolTaskOptions } from './pool-types.ts'
import { Scheduler } from './scheduler.ts'

/** Implements `openPool`. */
export async function runPool<T>(
  opener: PoolOpener,
  options: PoolOptions,
  body: (pool: Pool) => T | Promise<T>,
): Promise<T> {
  const runtime = currentRuntime()
  const settings = poolSettings(opener, options, runtime)
  // The nursery ties the pool to its actor, whatever scope the caller is in.
  return await openNursery(async function pool(nursery) {
    markAsPool(nursery, settings.name)
    if (settings.on !== undefined) await loadPlacement(runtime)
    const scope = new CancelScope(currentScope())
    const scheduler = new Scheduler(runtime, settings, scope)
    const unregister = runtime.patterns.add(() => scheduler.figures)
    const unlink = currentScope().onCancel((reason) => scheduler.workers.cancel(reason))
    try {
      await scheduler.workers.open()
      const value = await body(poolView(scheduler, NO_OPTIONS))
      await scheduler.drain()
      scope.cancel(asOrderly(new Cancelled(runtime.actor.name, 'its pool has ended')))
      return value
    } finally {
      scope.cancel('its pool has ended')
      await scheduler.drain()
      await scheduler.workers.closed()
      scope.close()
      unregister()
      unlink()
      if (scheduler.workers.cutOff !== undefined) failNursery(nursery, scheduler.workers.cutOff)
    }
  })
}

/** Implements `startPool`, with a block that only the actor's stop ends. */
export async function keepPoolOpen(options: PoolOptions): Promise<Pool> {
  const lifetime = new CancelScope(currentRuntime().scope)
  const started = Promise.withResolvers<Pool>()
  const unlinkCaller = currentScope().onCancel((reason) => lifetime.cancel(reason))
  let hasStarted = false
  const stayOpen = async (pool: Pool): Promise<void> => {
    lifetime.throwIfCancelled()
    unlinkCaller()
    hasStarted = true
    started.resolve(pool)
    await untilCancelled(currentScope(), new Promise(() => {}))
  }
  const onEnd = (error: unknown): void => {
    unlinkCaller()
    lifetime.close()
    if (!hasStarted) started.reject(error)
    else if (error !== lifetime.reason) areaLog('nursery').warn('a pool has ended with an error', error)
  }
  void outsideScopes(() => lifetime.run(() => runPool('startPool', options, stayOpen).catch(onEnd)))
  return await started.promise
}

function poolView(scheduler: Scheduler, options: Layered<PoolTaskOptions>): Pool {
  return {
    get workers() {
      return scheduler.workers.ready.map(({ portal: { name, id }, host }) => ({ name, id, hostingRoot: host }))
    },
    run<F extends AnyFunction>(fn: F, ...args: Parameters<F>) {
      const exposed = closeOnThrow(args, exposedFunction, fn)
      const result =
        exposed.kind === 'stream'
          ? submitStream(scheduler, exposed.id, args, options)
          : withIterationError(exposed, scheduler.submit(new PoolTask(exposed.id, args, options)))
      return result as PoolResult<F>
    },
    map: (fn, inputs, given) => poolMap('pool.map', scheduler, options, fn, inputs, given),
    mapSettled: (fn, inputs, given) => poolMap('pool.mapSettled', scheduler, options, fn, inputs, given),
    with: (more) => poolView(scheduler, layerOptions(options, readOptions('pool.with', more, TASK_OPTIONS))),
  }
}

function submitStream(
  scheduler: Scheduler,
  functionId: string,
  args: readonly unknown[],
  options: PoolTask['options'],
): DeferredStream<unknown> {
  const stream = new DeferredStream(`the stream of ${functionId} in a pool`, (attempt) => {
    const task = new PoolTask(functionId, args, options, attempt)
    const outcome = scheduler.submit(task)
    const unlink = scheduler.streams.onCancel((reason) => task.cancel(reason))
    return { outcome: outcome.finally(unlink), cancel: (reason) => task.cancel(reason) }
  })
  return dependOn(stream, args.filter(isStream))
}
