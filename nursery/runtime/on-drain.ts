import { inspect } from 'node:util'
import { isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { checkBody } from '../../node/scopes/timeouts.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import { currentRuntime } from './actor-runtime.ts'
import type { DrainParticipant } from './drain-participant.ts'

/**
 * Runs a handler when this actor begins to drain, and makes the drain wait for it.
 *
 * Until it returns, nothing is cancelled: the actor can call services, entities, and its own pools and children. All
 * handlers run at once, and share the actor's `drainMs`, or a deployment's `--drain`. A handler's error is printed to
 * stderr, and the drain goes on. A stop without a drain runs no handler. A handler that is added during a drain runs at
 * once, but the drain does not wait for it.
 *
 * @returns a function that removes the handler
 * @throws GreenroomError `NO_ACTOR` when no actor is running, as during the import of its modules
 * @example
 * ```ts
 * let isOpen = true
 * async function work(): Promise<void> {
 *   while (isOpen) await service('mailers').call('mail#sendNext')
 * }
 * const working = work()
 * onDrain(async () => {
 *   isOpen = false
 *   await working
 * })
 * await working
 * ```
 */
export function onDrain(handler: () => unknown): () => void {
  checkBody('onDrain', handler)
  const { drain } = currentRuntime()
  const participant = new DrainHandler(handler)
  drain.participants.add(participant)
  if (drain.hasBegun) void participant.onBegin()
  return () => void drain.participants.delete(participant)
}

class DrainHandler implements DrainParticipant {
  userCode: string | undefined
  readonly #handler: () => unknown
  readonly #context = new SavedContext()

  constructor(handler: () => unknown) {
    this.#handler = handler
  }

  async onBegin(): Promise<void> {
    this.userCode = 'an onDrain handler'
    try {
      await currentScope().runIn(this.#context, this.#handler)
    } catch (error) {
      // The actor's log ends with the actor, but its owner can keep what it prints. The drain reports a timeout itself.
      if (!isAnyCancellationError(error)) process.stderr.write(`an onDrain handler failed: ${inspect(error)}\n`)
    } finally {
      this.userCode = undefined
    }
  }
}
