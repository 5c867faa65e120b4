import { waitAtMost } from '../node/async/wait-at-most.ts'
import type { CancelScope } from '../node/scopes/cancel-scope.ts'
import { ActorDied, Cancelled, describeDeath, describeError, RemoteActorError } from '../node/errors/errors.ts'
import type { ActorProcess } from './process/actor-process.ts'
import { asOrderly } from './process/orderly-end.ts'
import type { ActorRuntime } from './runtime/actor-runtime.ts'
import type { TaskGroup } from './task-group.ts'
import type { ChildRecorder } from './events/report.ts'

/** A finished one-shot stays up to this long for the one-shots beside it, which may still call it. @limit Internal */
// They may be about to call it, as when two actors greet each other.
export const LINGER_MS = 5_000

/** Tracks the main tasks of one nursery's one-shots, and stops each actor after its task. */
export class MainTasks {
  readonly #runtime: ActorRuntime
  readonly #group: TaskGroup
  readonly #scope: CancelScope
  readonly #running = new Set<Promise<unknown>>()

  /** @param scope the nursery's scope */
  constructor(runtime: ActorRuntime, group: TaskGroup, scope: CancelScope) {
    this.#runtime = runtime
    this.#group = group
    this.#scope = scope
  }

  /**
   * Counts a one-shot as running from its spawn on, because a sibling can find and call it before its start has returned.
   * Call the result with its main task, or without one if the start has failed.
   */
  expect(): (main?: Promise<unknown>) => void {
    const { promise, resolve } = Promise.withResolvers<unknown>()
    const forget = (): void => void this.#running.delete(promise)
    this.#running.add(promise)
    // `supervise` reports a failure of the task.
    promise.then(forget, forget)
    return resolve
  }

  /** Resolves when the one-shot has exited. @throws ActorDied unless the death already failed its main task */
  async supervise(process: ActorProcess, id: string, main: Promise<unknown>, recorder: ChildRecorder): Promise<void> {
    let outcome: { error: unknown; counts: boolean } | undefined
    try {
      await main
      process.history?.done()
    } catch (error) {
      outcome = { error, counts: !this.#isOwnRequest(id, error) && !this.#group.isCancellationError(error) }
      if (outcome.counts) {
        process.history?.failed(error)
        this.#group.fail(error)
      }
    }
    await this.#linger(process)
    const reason = new Cancelled(this.#runtime.actor.name, 'its main task is done')
    const { death } = await process.end(outcome === undefined ? asOrderly(reason) : reason)
    if (outcome?.counts) recorder.end('failed', describeError(outcome.error))
    else if (death !== undefined) recorder.end('failed', describeDeath(death, recorder.name))
    else recorder.end(outcome === undefined ? 'done' : 'cancelled')
    // A death also fails the main task. Report it only once.
    if (death !== undefined && !outcome?.counts) throw death
  }

  /** Cancelling the actor through a portal of this process does not fail the nursery. Only `result()` rejects. */
  #isOwnRequest(id: string, error: unknown): boolean {
    const cut = error instanceof ActorDied || (error instanceof RemoteActorError && error.cause instanceof Cancelled)
    return cut && this.#runtime.rpc.hasCancelled(id)
  }

  async #linger(process: ActorProcess): Promise<void> {
    const ended = Promise.race([Promise.allSettled(this.#running), process.exited])
    // A cancel only ends the wait.
    await waitAtMost(LINGER_MS, ended, { scopes: [this.#scope] }).catch(() => {})
  }
}
