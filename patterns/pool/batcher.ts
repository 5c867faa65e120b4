import type { BatchEntry } from './builtins.ts'
import { transferableArguments } from '../../rpc/caller/request.ts'
import { encode } from '../../rpc/codec/codec.ts'
import { isPlain } from '../../rpc/codec/transferable.ts'
import type { PoolTask } from './pool-task.ts'

/**
 * Milliseconds of expected work in one batch. It exceeds the time that a busy machine takes to wake a worker.
 * @limit Internal
 */
const POOL_BATCH_MS = 12
/** Tasks in one batch. @limit Internal */
const MAX_POOL_BATCH = 256
/** Bytes of arguments in one batch, roughly. @limit Internal */
const MAX_POOL_BATCH_BYTES = 48 * 1024

/** Decides which tasks are tiny enough to share a call, from how long their function took last time. */
export class Batcher {
  readonly #taskMs = new Map<string, number>()

  /** Records how long a call with these tasks took. */
  record(tasks: readonly PoolTask[], callMs: number): void {
    // A short call is mostly round trip, so it is a reason to try a larger batch and never a smaller one.
    const isShort = callMs < POOL_BATCH_MS
    const ms = callMs / (isShort ? tasks.length + 1 : tasks.length)
    for (const { functionId } of tasks)
      this.#taskMs.set(functionId, isShort ? Math.min(ms, this.#expectedMs(functionId)) : ms)
  }

  /** How many tasks of this function fill a batch. */
  sizeFor(functionId: string): number {
    return Math.max(1, Math.floor(POOL_BATCH_MS / this.#expectedMs(functionId)))
  }

  /** Returns the entries of up to `most` queued tasks from `first` on, or `undefined` if `first` should go alone. */
  plan(first: PoolTask, most: number): BatchEntry[] | undefined {
    if (most < 2 || first.next === undefined || this.sizeFor(first.functionId) < 2) return undefined
    const entries: BatchEntry[] = []
    let ms = 0
    let bytes = 0
    for (let task: PoolTask | undefined = first; task !== undefined && entries.length < most; task = task.next) {
      ms += this.#expectedMs(task.functionId)
      if (ms > POOL_BATCH_MS || task.hasStreams || task.needsOwnCall) break
      const args = task.encoded ?? (task.args.every(isSmall) ? task.args : tryEncode(task.args))
      if (args === undefined) break
      bytes += args.length
      if (bytes > MAX_POOL_BATCH_BYTES) break
      entries.push([task.functionId, args])
    }
    return entries.length > 1 ? entries : undefined
  }

  #expectedMs(functionId: string): number {
    return Math.max(POOL_BATCH_MS / MAX_POOL_BATCH, this.#taskMs.get(functionId) ?? Infinity)
  }
}

function isSmall(value: unknown): boolean {
  return (typeof value !== 'string' || value.length <= 128) && isPlain(value)
}

/** Returns `undefined` for arguments that cannot be sent as plain data. */
export function tryEncode(args: readonly unknown[]): Uint8Array | undefined {
  try {
    return encode(transferableArguments(args))
  } catch {
    // The task goes alone, and its call lends the portal.
    return undefined
  }
}
