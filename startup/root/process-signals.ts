import { setImmediate as nextTurn } from 'node:timers/promises'
import { inspect } from 'node:util'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { Cancelled, describeError } from '../../node/errors/errors.ts'
import { areaLog, warnOfSlowness } from '../../node/actor/log.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { TREE_TIMEOUT_MS } from '../../nursery/events/actor-tree.ts'
import { describeOwnTree } from '../../nursery/inspect/describe-tree.ts'
import { showTree } from '../../nursery/inspect/show-tree.ts'
import { finishUnderWatchdog, startStopDeadline } from '../../nursery/runtime/stop-deadline.ts'
import { finishMsOf, ORDERLY_GRACE_MS } from '../../nursery/process/orderly-end.ts'
import { hasOwnHandler, noteStopSignal, SAME_SIGNAL_MS } from '../../nursery/process/stop-signal.ts'
import { listWork, MAIN_FUNCTION, unfinishedWork } from '../../nursery/runtime/unfinished-work.ts'
import { exitWhenWritten } from './exit-when-written.ts'
import { isRestartedBySigusr2 } from './nodemon.ts'

/** The shell's convention: 128 plus the signal number. */
const EXIT_CODES = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const
type EndingSignal = keyof typeof EXIT_CODES
const ENDING_SIGNALS = Object.keys(EXIT_CODES) as EndingSignal[]
/** The time for a resident root's final clean-up after a signal. Docker sends SIGKILL after 10 s. @limit Internal */
const RESIDENT_STOP_MS = 8_000

/**
 * Signal handling for a root that owns its process. The first terminating signal cancels the root, and sets the exit
 * code after clean-up. SIGUSR2 prints the actor tree, unless it is nodemon's signal to restart.
 */
export class ProcessSignals {
  #received: EndingSignal | undefined
  #reason: Cancelled | undefined
  #receivedAt = 0
  #runtime: ActorRuntime | undefined
  #showing = false
  readonly #cleanUpMs: number
  readonly #isUnderNodemon = isRestartedBySigusr2()
  /** The scope of the root's start, which a terminating signal cancels too. */
  readonly startScope: CancelScope = new CancelScope(currentScope())
  /** Whether the function given to `run` is still running. */
  isMainRunning = false
  readonly #onEnd = (signal: NodeJS.Signals): void => {
    const known = signal as EndingSignal
    if (known === 'SIGHUP') ignoreTerminalErrors()
    if (this.#received === undefined) {
      this.#received = known
      this.#receivedAt = performance.now()
      noteStopSignal()
      void this.#stop(known)
    } else if (known !== 'SIGHUP' && performance.now() - this.#receivedAt > SAME_SIGNAL_MS) {
      areaLog('nursery').warn(`a second signal (${known}) forces the exit; cut off: ${this.#listUnfinished()}`)
      process.exit(EXIT_CODES[known === 'SIGINT' ? known : this.#received])
    }
  }
  readonly #onSigusr2 = (): void => void this.#restartOrShow()

  constructor(isResident: boolean) {
    this.#cleanUpMs = isResident ? RESIDENT_STOP_MS : 0
    for (const signal of ENDING_SIGNALS) process.on(signal, this.#onEnd)
    // It runs first, so that the program's `once` handler is still counted.
    process.prependListener('SIGUSR2', this.#onSigusr2)
  }

  /** Sets the actor to cancel. A signal that arrived during its boot cancels it now. */
  cancelOn(runtime: ActorRuntime): void {
    this.#runtime = runtime
    if (this.#received !== undefined) this.#cancel()
  }

  /**
   * Exits if a signal was received or a drain cancelled the program, and otherwise removes the handlers.
   *
   * @param thrown the program's error. It is printed after a signal, because the exit code does not show it.
   */
  async release(thrown: unknown): Promise<void> {
    // Node delivers signals between turns of the event loop. Without this wait a pending one would be lost.
    await nextTurn()
    await nextTurn()
    if (this.#received !== undefined) {
      if (thrown !== undefined && !isCancellationError(thrown, this.#reason))
        process.stderr.write(`${inspect(thrown)}\n`)
      await exitWhenWritten(EXIT_CODES[this.#received])
    }
    // A service manager would take an uncaught cancellation for a crash, and restart the drained program.
    const drained = this.#runtime?.drain.stopReason
    if (drained !== undefined && isCancellationError(thrown, drained)) await exitWhenWritten(0)
    for (const signal of ENDING_SIGNALS) process.off(signal, this.#onEnd)
    process.off('SIGUSR2', this.#onSigusr2)
  }

  async #restartOrShow(): Promise<void> {
    // A program with its own handler stops itself, or raises the signal again.
    if (hasOwnHandler('SIGUSR2') || !(await this.#isUnderNodemon)) return await this.#show()
    // nodemon repeats its signal when the children have gone.
    if (this.#received !== undefined) return
    // If the user has sent the signal, nodemon restarts only a program that dies of it.
    process.once('exit', () => {
      process.removeAllListeners('SIGUSR2')
      process.kill(process.pid, 'SIGUSR2')
    })
    this.#onEnd('SIGTERM')
  }

  async #stop(signal: EndingSignal): Promise<void> {
    this.#reason = new Cancelled('the operating system', `${signal} was received`)
    const drainEnd = signal === 'SIGTERM' && this.#runtime !== undefined ? await finish(this.#runtime, this.#reason) : 0
    // On a loaded machine the final clean-up needs the time that the drain has left, and a resident root has no other
    // way to extend it. A main function that ignores its cancel does not get that time.
    const cleanUpEnd = Math.max(drainEnd, this.#receivedAt + this.#cleanUpMs)
    const notBefore = (): number => (this.isMainRunning ? 0 : cleanUpEnd)
    startStopDeadline(this.#runtime, notBefore, () => {
      const why = `the grace period after ${signal} is over (a nursery's graceMs extends it)`
      warnOfSlowness('nursery', `${why}; cut off: ${this.#listUnfinished()}`)
      process.exit(EXIT_CODES[signal])
    })
    this.#cancel()
  }

  #listUnfinished(): string {
    const work = this.#runtime === undefined ? ['the start of the actor'] : unfinishedWork(this.#runtime)
    if (this.isMainRunning) work.unshift(MAIN_FUNCTION)
    return listWork(work) || 'the final clean-up of the actor'
  }

  #cancel(): void {
    this.startScope.cancel(this.#reason)
    this.#runtime?.scope.cancel(this.#reason)
  }

  /** Signals that arrive while the tree is being collected are ignored. */
  async #show(): Promise<void> {
    if (this.#showing) return
    this.#showing = true
    try {
      const text =
        this.#runtime === undefined
          ? 'the actor is being started'
          : showTree(await describeOwnTree(this.#runtime, TREE_TIMEOUT_MS))
      process.stderr.write(`${text}\n`)
    } catch (error) {
      process.stderr.write(`the tree of actors cannot be shown: ${describeError(error)}\n`)
    } finally {
      this.#showing = false
    }
  }
}

/** Drains a root, or else begins its orderly end. Returns the `performance.now()` until which it may clean up. */
async function finish({ drain }: ActorRuntime, reason: Cancelled): Promise<number> {
  if (!drain.isWanted) {
    await finishUnderWatchdog(ORDERLY_GRACE_MS, () => drain.finish(reason))
    return performance.now() + finishMsOf(reason)
  }
  const drainEnd = performance.now() + drain.limitMs
  await finishUnderWatchdog(drain.limitMs, () => drain.run())
  return Math.max(drainEnd, performance.now() + drain.finishMs)
}

/** Ignores write errors on a closed terminal, so that they do not interrupt clean-up. */
export function ignoreTerminalErrors(): void {
  for (const stream of [process.stdout, process.stderr]) if (stream.isTTY) stream.on('error', () => {})
}
