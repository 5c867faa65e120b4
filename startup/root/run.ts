import { noteBlockEnd } from '../../node/scopes/block-ends.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { Cancelled, InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type Checked, type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { ownProcess } from '../../node/system/process-tuning.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ignoreUnhandledCancellations } from '../../node/scopes/unhandled-cancels.ts'
import { ProcessSignals } from './process-signals.ts'
import { MESH_OPTIONS, type MeshOptions } from './mesh-options.ts'
import { loadRootConfig } from './root-config.ts'
import { startRoot } from './start-root.ts'
import { MAIN_FUNCTION, unfinishedWork, warnIfCancelIgnored } from '../../nursery/runtime/unfinished-work.ts'
import { asCause, because } from '../../node/history/causes.ts'

/** Options for `run`. */
export interface RunOptions extends MeshOptions {
  /** Cancels the whole actor; `run` then rejects with its reason. Default: none. */
  readonly signal?: AbortSignal
}

export const RUN_OPTIONS: OptionTypes<RunOptions> = { ...MESH_OPTIONS, signal: option.signal }

/**
 * Makes this process a root actor, runs a function in it, and then stops the actor and its descendants. If the
 * function has returned, their plain calls and `onExit` handlers first have 10 s to finish.
 *
 * Cancelling an enclosing scope cancels it. Without a mesh name the mesh is private: it has a fresh secret, stays on
 * this machine and stores nothing unless `history` is on.
 *
 * SIGINT, SIGTERM and SIGHUP cancel the actor. After clean-up the process exits with 130, 143 or 129. Clean-up may
 * take 1,800 ms, or as long as `graceMs` allows. A second SIGINT or SIGTERM forces the exit. SIGUSR2
 * writes the actor tree to stderr, but acts as SIGTERM if nodemon restarts the program with it. With `drainMs`, SIGTERM
 * first lets the calls in flight finish. If `greenroom drain` cancels the function, the process exits with 0.
 *
 * @returns the function's value, after every child process has exited
 * @throws whatever the function throws
 * @throws InvalidArgument when an option is invalid
 * @throws GreenroomError `ALREADY_RUNNING` while this process is an actor; `CLEAN_UP_CUT_OFF` if its `onExit` handlers have
 *   not finished in time
 * @example
 * ```ts
 * if (import.meta.main) await run(async () => console.log(currentActor().name), { name: 'director' })
 * ```
 */
export async function run<T>(main: () => T | Promise<T>, options: RunOptions = {}): Promise<T> {
  if (typeof main !== 'function') throw new InvalidArgument(`run takes the function to run, got ${showGiven(main)}`)
  return await runChecked(main, readOptions('run', options, RUN_OPTIONS))
}

/** {@link run} for options that {@link RUN_OPTIONS} has already checked. */
export async function runChecked<T>(
  main: () => T | Promise<T>,
  options: Checked<RunOptions>,
  isResident = false,
): Promise<T> {
  const signals = new ProcessSignals(isResident)
  const unlisten = ignoreUnhandledCancellations()
  const disown = ownProcess()
  const outer = currentScope()
  let runtime: ActorRuntime | undefined
  let thrown: unknown
  try {
    runtime = await start(options, isResident, signals.startScope)
    signals.cancelOn(runtime)
    const root = runtime
    const { scope } = root
    const reason = linkSignal(runtime, options.signal)
    const unlink = outer.onCancel((cancelled) => scope.cancel(cancelled))
    // An open nursery warns by itself.
    const unwatch = warnIfCancelIgnored(scope, 'run()', () =>
      root.nurseries().length > 0 ? [] : [MAIN_FUNCTION, ...unfinishedWork(root)],
    )
    signals.isMainRunning = true
    try {
      const value = await scope.run(async () => await main())
      if (scope.reason !== undefined && scope.reason === reason()) throw scope.reason
      return value
    } catch (error) {
      thrown = reason() !== undefined && isCancellationError(error, reason()) ? options.signal?.reason : error
      throw thrown
    } finally {
      signals.isMainRunning = false
      noteBlockEnd(scope, thrown)
      unwatch()
      unlink()
    }
  } finally {
    if (runtime !== undefined) await stop(runtime, thrown)
    disown()
    await signals.release(thrown)
    // Node reports the stop's unhandled rejections only after a turn, for which the release has waited.
    unlisten()
    if (thrown === undefined) runtime?.assertCleanedUp()
  }
}

async function stop(runtime: ActorRuntime, thrown: unknown): Promise<void> {
  const cause = thrown === undefined ? undefined : asCause(thrown)
  const reason = because(new Cancelled(runtime.actor.name, 'main() has ended'), cause)
  // A main function with its own SIGTERM handler may return during the drain.
  if (runtime.drain.hasBegun) await runtime.drain.run()
  else if (thrown === undefined) await runtime.drain.finish(reason)
  await runtime.stop(reason)
}

async function start(options: Checked<RunOptions>, isResident: boolean, scope: CancelScope): Promise<ActorRuntime> {
  const unsubscribe = onAbort(options.signal ? [options.signal] : [], () => scope.cancel())
  try {
    return await startRoot(await loadRootConfig(options, isResident), true, scope)
  } catch (error) {
    if (error === scope.reason) options.signal?.throwIfAborted()
    throw error
  } finally {
    unsubscribe()
    scope.close()
  }
}

function linkSignal(runtime: ActorRuntime, signal: AbortSignal | undefined): () => Cancelled | undefined {
  let reason: Cancelled | undefined
  const unsubscribe = onAbort(signal ? [signal] : [], () => {
    reason = new Cancelled(runtime.actor.name, 'the signal given to run() was aborted')
    runtime.scope.cancel(reason)
  })
  runtime.scope.onCancel(unsubscribe)
  return () => reason
}
