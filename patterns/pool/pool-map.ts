import { GreenroomError, InvalidArgument, TaskFailed } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { type Layered, layerOptions } from '../../rpc/caller/call-options.ts'
import { type AnyFunction, exposedFunction } from '../../rpc/functions/exposed.ts'
import { ConcurrentMap } from '../operators/map-concurrent.ts'
import { checkSource, type Source } from '../operators/open-source.ts'
import { TASK_OPTIONS } from './pool-settings.ts'
import { PoolTask } from './pool-task.ts'
import type { PoolMapOptions, PoolStream, PoolTaskOptions } from './pool-types.ts'
import type { Scheduler } from './scheduler.ts'

/** Default `readAhead`, unless the pool is very large. @limit Option */
const POOL_READ_AHEAD = 1_024

const MAP_OPTIONS: OptionTypes<PoolMapOptions> = {
  ordered: option.boolean,
  readAhead: option.integer(1, 1_000_000),
  onProgress: option.callback,
  ...TASK_OPTIONS,
}

/** Implements `pool.map` and `pool.mapSettled`. @param defaults the options of `pool.with` */
export function poolMap<Item>(
  verb: 'pool.map' | 'pool.mapSettled',
  scheduler: Scheduler,
  defaults: Layered<PoolTaskOptions>,
  fn: AnyFunction,
  inputs: Source<unknown>,
  given: PoolMapOptions = {},
): PoolStream<Item> {
  const { id, kind } = exposedFunction(fn)
  if (kind === 'stream')
    throw new InvalidArgument(`${verb} needs one result for each input, but ${id} is a stream: use pool.run`)
  checkSource(verb, inputs)
  const {
    ordered = true,
    readAhead,
    onProgress,
    signals,
    ...others
  } = layerOptions(defaults, readOptions(verb, given, MAP_OPTIONS))
  // The map follows the signals, and cancels its tasks.
  const options = { ...others, signals: [] }
  const isSettled = verb === 'pool.mapSettled'
  const total = countOf(inputs)
  let done = 0
  let failed = 0

  const apply = (input: unknown, index: number): Promise<unknown> =>
    scheduler.submit(new PoolTask(id, [input], options), index > 0).then(
      (value) => {
        onProgress?.({ done: ++done, failed, total })
        return isSettled ? { status: 'fulfilled', value, index, input } : value
      },
      (reason: unknown) => {
        // Neither of these is the input's fault.
        if (currentScope().cancelled || isPoolUnavailable(reason)) throw reason
        onProgress?.({ done: ++done, failed: ++failed, total })
        if (!isSettled) throw new TaskFailed(id, index, reason)
        return { status: 'rejected', reason, index, input }
      },
    )

  const onStart = (fail: (error: unknown) => void): (() => void) => {
    scheduler.assertOpen()
    for (const signal of signals) signal.throwIfAborted()
    const unsubscribe = onAbort(signals, fail)
    const unlink = scheduler.streams.onCancel(fail)
    return () => {
      unlink()
      unsubscribe()
    }
  }

  const ahead = (): number => (options.retry === undefined ? 0 : scheduler.workers.aheadFor(id))
  return new ConcurrentMap(`${verb} with ${id}`, inputs, apply as (input: unknown, index: number) => Promise<Item>, {
    // With fewer tasks than slots, a map would leave workers to tasks of a lower priority.
    concurrency: () => (scheduler.hasRoomForMaps ? scheduler.capacityFor(id) + ahead() : scheduler.workers.slots),
    readAhead: () => readAhead ?? Math.max(POOL_READ_AHEAD, 4 * scheduler.workers.slots) + ahead(),
    ordered,
    onStart,
  })
}

function isPoolUnavailable(error: unknown): boolean {
  return error instanceof GreenroomError && (error.code === 'NO_WORKER' || error.code === 'POOL_FULL')
}

function countOf(inputs: Source<unknown>): number | undefined {
  const { length, size = length } = inputs as { length?: unknown; size?: unknown }
  // A string yields code points, which its length does not count.
  return typeof inputs === 'object' && Symbol.iterator in inputs && typeof size === 'number' ? size : undefined
}
