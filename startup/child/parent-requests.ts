import { setLogLevel } from '../../node/actor/log.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { ChildMessage, ParentRequest } from '../../nursery/process/boot-message.ts'
import { boundsBelow, describeActor } from '../../nursery/inspect/describe-tree.ts'
import { Forwarder } from '../../nursery/events/forwarder.ts'

/** Answers the parent's requests on the IPC channel. */
export class ParentRequests {
  readonly #runtime: ActorRuntime
  readonly #send: (message: ChildMessage) => void
  readonly #forwarder: Forwarder

  constructor(runtime: ActorRuntime, tell: (message: ChildMessage) => void) {
    this.#runtime = runtime
    this.#send = tell
    this.#forwarder = new Forwarder(runtime.observation, (items) => tell({ type: 'observed', items }))
  }

  /** Handles one request. Descendants get a shorter timeout than this actor. */
  async handle(message: ParentRequest): Promise<void> {
    const { observation, children } = this.#runtime
    switch (message.type) {
      case 'describe': {
        const tree = await describeActor(this.#runtime, boundsBelow(message.bounds))
        return this.#send({ type: 'described', request: message.request, tree })
      }
      case 'recall': {
        const items = await observation.recall(message.bounds)
        // Queued events are older, so they go first.
        this.#forwarder.flush()
        return this.#send({ type: 'recalled', request: message.request, items })
      }
      case 'observe':
        this.#forwarder.setFilter(message.wish, message.fromStart)
        return this.#send({ type: 'heard', what: 'observe' })
      case 'taken':
        return this.#forwarder.acknowledge()
      case 'logLevel':
        setLogLevel(message.level, message.forMs)
        children.setLogLevel(message.level, message.forMs)
        return this.#send({ type: 'heard', what: 'logLevel' })
    }
  }

  /** Sends all queued events. Call it before the actor stops. */
  flush(): void {
    this.#forwarder.flush()
  }
}
