import { ExponentialBackoff } from '../../node/async/backoff.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { type ArgumentsOf, type ResultOf, type ValueBuiltin } from '../../rpc/functions/define-builtin.ts'
import { StreamKeeper } from './stream-keeper.ts'
import { startMeshTimer } from '../../node/scopes/mesh-clock.ts'

const FIRST_RETRY_MS = 50
/** Longest pause between attempts to reach a peer. @limit Internal */
const MAX_TOPIC_RETRY_MS = 5_000

/** Calls the built-ins of another actor in the background, until it is closed. */
export class Peer {
  readonly id: string
  readonly stream: StreamKeeper
  readonly #runtime: ActorRuntime
  readonly #scope: CancelScope
  readonly #onAsk: ((id: string) => void) | undefined
  readonly #backoff = new ExponentialBackoff(FIRST_RETRY_MS, MAX_TOPIC_RETRY_MS)
  /** The registry forgets the name of a dead actor. */
  #name: string | undefined

  constructor(runtime: ActorRuntime, parent: CancelScope, id: string, onAsk?: (id: string) => void) {
    this.id = id
    this.#onAsk = onAsk
    this.#runtime = runtime
    this.#scope = new CancelScope(parent)
    this.stream = new StreamKeeper(runtime, this.#scope, id)
  }

  get name(): string {
    this.#name ??= this.#runtime.discovery.state.registry.stored(this.id)?.record.name
    return this.#name ?? this.id
  }

  get isMember(): boolean {
    return this.#runtime.discovery.state.registry.get(this.id) !== undefined
  }

  /** Whether it has stopped as planned. One that is closed while it is still listed has said that it is stopping. */
  get hasLeft(): boolean {
    return this.isMember ? this.isClosed : this.#runtime.discovery.state.registry.tombstone(this.id)?.state === 'left'
  }

  get isClosed(): boolean {
    return this.#scope.cancelled
  }

  /** Whether it is reached, and only too busy to answer. Never rejects. */
  async isBusy(withinMs: number): Promise<boolean> {
    return await this.#runtime.network.isBusy(this.id, withinMs)
  }

  async ask<B extends ValueBuiltin>(builtin: B, ...args: ArgumentsOf<B>): Promise<ResultOf<B>> {
    this.#onAsk?.(this.id)
    // The dial looks up the latest addresses.
    const target = { name: this.name, id: this.id, addresses: [] }
    const call = { functionId: builtin.id, args, timeoutMs: 0 }
    const reply = await this.#scope.run(() => this.#runtime.rpc.callThrottled(target, call))
    this.#backoff.reset()
    return reply as ResultOf<B>
  }

  /** Waits after a failed call, twice as long each time. Returns early if the peer is closed. */
  async backOff(): Promise<void> {
    await pause(this.#backoff.next(), { timer: startMeshTimer, scopes: [this.#scope] }).catch(() => {})
  }

  onClose(listener: () => void): void {
    this.#scope.onCancel(listener)
  }

  close(): void {
    this.#scope.cancel('the peer is gone')
    this.#scope.close()
  }
}
