import { inspect } from 'node:util'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { Cancelled } from '../../node/errors/errors.ts'
import { CancelScope, currentScope, failedCheckpoints } from '../../node/scopes/cancel-scope.ts'
import { isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { NurseryRecorder } from '../../nursery/events/report.ts'
import { CANCEL_GRACE_MS } from '../../nursery/nursery-options.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { ExposedFunction } from '../../rpc/functions/exposed.ts'
import { printWarning } from './print-warning.ts'

/** How often a drain checks whether the main function ignores its cancel. */
const CHECK_MS = 100
/** A function that is cancelled anew before this many checks is a loop that catches its cancel. */
const SWALLOWED_CANCELS = 3

/** The running `--main` function. The actor waits for it when it stops, unless it has ignored the cancel of a drain. */
export class MainTask {
  readonly id: string
  readonly ended: Promise<void>
  isRunning = true
  readonly #runtime: ActorRuntime
  readonly #scope = new CancelScope(currentScope())
  readonly #abandoned = Promise.withResolvers<void>()

  constructor(runtime: ActorRuntime, { id, call }: ExposedFunction) {
    this.id = id
    this.#runtime = runtime
    this.ended = this.#run(call)
    const tracked = { scope: this.#scope, recorder: new NurseryRecorder(runtime.self.name), runningBody: id }
    // An error of the task is uncaught, and so ends the actor.
    void runtime.track(tracked, async () => await Promise.race([this.ended, this.#abandoned.promise]))
  }

  /** Cancels the function and waits for its clean-up, unless it ignores the cancel. A cancel point. */
  async stop(): Promise<void> {
    // What a function has left running when it returned is cancelled with the actor.
    if (!this.isRunning) return
    const reason = new Cancelled(this.#runtime.self.name, 'it has drained')
    const wasListening = this.#isListening()
    this.#scope.cancel(reason)
    await this.#awaitCleanUp(reason, wasListening)
    this.#abandoned.resolve()
  }

  /** Returns when the function has ended, or has had the usual grace period and shows no sign of cleaning up. */
  async #awaitCleanUp(reason: Cancelled, wasListening: boolean): Promise<void> {
    let swallowed = 0
    for (let waitedMs = CHECK_MS; ; waitedMs += CHECK_MS) {
      const before = failedCheckpoints(reason)
      await waitAtMost(CHECK_MS, this.ended, { scopes: [currentScope()] })
      if (!this.isRunning) return
      if (failedCheckpoints(reason) > before) swallowed += 1
      if (waitedMs < CANCEL_GRACE_MS) continue
      // No cancel reaches a function that waits for a plain timer or an endless promise.
      const isReached = wasListening || reason.during !== undefined || swallowed > 0
      if (!isReached || swallowed >= SWALLOWED_CANCELS) return
    }
  }

  async #run(call: () => unknown): Promise<void> {
    try {
      await this.#scope.run(call)
    } catch (error) {
      this.#fail(error)
    } finally {
      this.isRunning = false
    }
  }

  #fail(error: unknown): void {
    const isCancellation = isAnyCancellationError(error)
    if (this.#scope.cancelled) {
      // A crash would cut off the rest of the drain.
      if (!isCancellation) printWarning(`${this.id} failed while it stopped: ${inspect(error)}`)
      return
    }
    // An uncaught cancellation would be ignored, and leave the actor without its task.
    throw isCancellation ? new Error(`${this.id} was cancelled`, { cause: error }) : error
  }

  /** Whether the function has taken its signal, or waits for something that a cancel ends. */
  #isListening(): boolean {
    if (this.#scope.hasSignal) return true
    const open = this.#runtime
      .nurseries()
      .filter(({ scope, runningBody }) => scope.belongsTo(this.#scope) && runningBody !== undefined)
    if (open.length === 0) return this.#scope.hasListeners
    // A nursery listens even if its body does not, so the listeners say nothing here.
    const { rpc } = this.#runtime
    const isCalling = rpc.activeCalls().made.some(({ functionId }) => rpc.builtins.runsUserCode(functionId))
    return isCalling || open.some(({ scope }) => scope.hasSignal)
  }
}
