import { setTimeout as delay } from 'node:timers/promises'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { openStream } from '../../rpc/caller/open-stream.ts'
import { DeliveryStream, TOPIC_PROTOCOL } from './delivery-stream.ts'

/** Milliseconds between checks that a stream is still in use, and still on the best connection. @limit Internal */
const TOPIC_STREAM_IDLE_MS = 5_000

/** Keeps a delivery stream to one peer while it is wanted. Without one, deliveries travel in calls. */
export class StreamKeeper {
  readonly #runtime: ActorRuntime
  readonly #scope: CancelScope
  readonly #peerId: string
  #stream: DeliveryStream | undefined
  #isWanted = false
  #isRunning = false

  constructor(runtime: ActorRuntime, scope: CancelScope, peerId: string) {
    this.#runtime = runtime
    this.#scope = scope
    this.#peerId = peerId
  }

  get current(): DeliveryStream | undefined {
    return this.#stream?.isOpen === true ? this.#stream : undefined
  }

  /** Opens the stream in the background, or keeps it open. */
  want(): void {
    this.#isWanted = true
    if (!this.#isRunning) void this.#scope.run(() => this.#run())
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    // The calls report why a peer cannot be reached.
    await this.#keep().catch(() => this.#pause())
    this.#isRunning = false
  }

  async #keep(): Promise<void> {
    const { network, rpc } = this.#runtime
    const [scope, id] = [this.#scope, this.#peerId]
    // The peer learns this root's grants from a lane, which a new connection does not have yet.
    await rpc.portal({ name: id, id, addresses: [] }).ping()
    const connection = await network.reach(id, [], scope.signal)
    const wire = rpc.wire(await openStream(connection, TOPIC_PROTOCOL, () => network.liveness.isAlive(id), scope), id)
    const stream = new DeliveryStream(wire)
    this.#stream = stream
    void wire.ended.then(scope.onCancel((reason) => stream.abort(reason)))
    try {
      do await this.#pause()
      while (this.#isWanted && stream.isOpen && connection === (await network.reach(id, [], scope.signal)))
    } finally {
      stream.retire()
    }
  }

  async #pause(): Promise<void> {
    this.#isWanted = false
    await delay(TOPIC_STREAM_IDLE_MS, undefined, { signal: this.#scope.signal, ref: false }).catch(() => {})
  }
}
