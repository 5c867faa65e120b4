import { once } from 'node:events'
import { constants } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { CANCEL_GRACE_MS } from '../../nursery/nursery-options.ts'
import { ORDERLY_GRACE_MS } from '../../nursery/process/orderly-end.ts'
import { hasOwnHandler, wasSigtermHandled } from '../../nursery/process/stop-signal.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { DrainParticipant } from '../../nursery/runtime/drain-participant.ts'
import { exitSteps } from '../../nursery/runtime/exit-step.ts'
import type { MainTask } from './main-task.ts'
import { printWarning } from './print-warning.ts'

/**
 * Gives a deployed file's clean-up the time that its drain has left. A long grace period would do that too, but would
 * also delay Ctrl-C, the restart after a crash, and every rollout of a program that ignores its cancel.
 *
 * The main function cleans up within the drain, where calls still work. SIGTERM handlers usually exit the process, so
 * they run after the actor has stopped.
 */
export class CleanUp implements DrainParticipant {
  userCode: string | undefined
  readonly #runtime: ActorRuntime
  readonly #main: MainTask | undefined

  constructor(runtime: ActorRuntime, main: MainTask | undefined) {
    this.#runtime = runtime
    this.#main = main
  }

  async onEnd(leftMs: number): Promise<void> {
    const deadline = performance.now() + leftMs
    if (this.#main !== undefined) await this.#stopMain(this.#main)
    if (hasOwnHandler('SIGTERM') || wasSigtermHandled()) this.#signalAtExit(Math.max(0, deadline - performance.now()))
    else if (this.#main?.isRunning === true)
      printWarning(`${this.#main.id} does not stop at its cancel, so it is cut off`)
  }

  #signalAtExit(ms: number): void {
    exitSteps.set(this.#runtime, {
      ms: CANCEL_GRACE_MS + ORDERLY_GRACE_MS + ms,
      run: async (stopped) => await this.#runSigtermHandlers(stopped, ms),
    })
  }

  async #stopMain(main: MainTask): Promise<void> {
    this.userCode = main.id
    try {
      await main.stop()
    } catch (error) {
      printWarning(`${main.id} was cancelled, but has not returned by the end of the drain (--drain)`)
      throw error
    } finally {
      if (!main.isRunning) this.userCode = undefined
    }
  }

  /** As in plain Node, the handlers are done when the process exits or its event loop is empty. */
  async #runSigtermHandlers(stopped: Promise<void>, ms: number): Promise<void> {
    await waitAtMost(CANCEL_GRACE_MS + this.#runtime.drain.finishMs, stopped)
    const ends: Promise<unknown>[] = [once(process, 'beforeExit')]
    // This main function may be waiting for the signal.
    if (this.#main?.isRunning === true) ends.push(Promise.all([this.#main.ended, stopped]))
    process.channel?.unref()
    // A service manager may have sent it already, and many programs take a second one as an order to exit at once.
    if (!wasSigtermHandled()) process.emit('SIGTERM' as string, 'SIGTERM', constants.signals.SIGTERM)
    const outcome = await Promise.race([...ends, delay(ms, 'late', { ref: false })])
    if (outcome === 'late') printWarning('the SIGTERM handler has not ended the process within --drain')
  }
}
