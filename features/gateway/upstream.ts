import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { ActorDied, LimitExceeded } from '../../node/errors/errors.ts'
import { MAX_STREAMS_PER_PEER } from '../../node/network/libp2p-node.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { MAX_BUILTIN_CALLS } from '../../rpc/functions/builtins.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { USE_SERVICE } from '../../nursery/runtime/builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/** Built-in calls, such as `describe`, that all guests together may have running in one actor. @limit Guests */
// The gateway's root needs the rest of its allowance for itself.
export const MAX_GUEST_BUILTIN_CALLS = (3 * MAX_BUILTIN_CALLS) / 4
/** Streams, contexts and streaming arguments of all users, from one instance to one actor. @limit Pages */
// Watches and the service's own calls need the rest.
const MAX_USERS_STREAMS = (3 * MAX_STREAMS_PER_PEER) / 4

/** How a call counts at its actor: as a built-in, as that of a guest who uses the actor as a service, or not at all. */
export type Usage = 'builtin' | 'service' | 'plain'

/** An actor that guests call. */
export class Upstream {
  readonly portal: Portal
  readonly #running: Record<Usage, number> = { builtin: 0, service: 0, plain: 0 }
  #usersStreams = 0
  #isDraining = false
  #registering: Promise<unknown> | undefined

  constructor(portal: Portal) {
    this.portal = portal
  }

  /** @throws LimitExceeded, or ActorDied to send a service's call to another member */
  begin(usage: Usage, usersStreams: number): void {
    const { portal } = this
    if (usage === 'service' && this.#isDraining) throw new ActorDied(portal, 'it is draining', { mayHaveRun: false })
    if (usage === 'builtin' && this.#running.builtin >= MAX_GUEST_BUILTIN_CALLS)
      throw new LimitExceeded('MAX_GUEST_BUILTIN_CALLS', `too many guests are inspecting ${portal.name}: try later`)
    if (this.#usersStreams + usersStreams > MAX_USERS_STREAMS)
      throw new LimitExceeded('MAX_USERS_STREAMS', `too many users stream with ${portal.name}: try later`)
    this.#running[usage] += 1
    this.#usersStreams += usersStreams
  }

  end(usage: Usage, usersStreams: number): void {
    this.#usersStreams -= usersStreams
    this.#running[usage] -= 1
  }

  /** Registers the gateway as a service caller. All guests ask when a member appears, so they share one request. */
  async useService(): Promise<unknown> {
    this.#registering ??= CancelScope.beside(currentScope())
      .run(async () => await ask(this.portal, USE_SERVICE))
      .finally(() => {
        this.#registering = undefined
      })
    return await untilCancelled(currentScope(), this.#registering)
  }

  /** The gateway confirms a drain for its guests, whom the actor cannot call. */
  async drain(): Promise<void> {
    this.#isDraining = true
    await pollUntil(() => this.#running.service === 0)
  }
}

/** The live actors that guests have called. */
export class Upstreams {
  /** Changes with the registry, and so tells when to repeat a look-up. */
  version = 0
  isRefusing = false
  readonly #runtime: ActorRuntime
  readonly #byId = new Map<string, Upstream>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    runtime.drain.participants.add({ onPeerDraining: async (peer, isLast) => await this.#release(peer, isLast) })
    runtime.atEnd(
      runtime.discovery.onEvent((event) => {
        this.version += 1
        if (event.type === 'down') this.#byId.delete(event.record.peerId)
      }),
    )
  }

  /** Refuses further calls of exposed functions, as the last step of the gateway's own drain. */
  refuseCalls(): void {
    this.isRefusing = true
    this.version += 1
  }

  of(record: ActorRecord): Upstream {
    return this.#byId.getOrInsertComputed(record.peerId, () => new Upstream(this.#runtime.rpc.portal(targetOf(record))))
  }

  /**
   * Stops calling an actor that drains. Those that drain with this root still take calls until it refuses them, so that
   * a guest's call in transit finds a replica.
   */
  async #release(peer: string, isLast = false): Promise<void> {
    const { drain, discovery, self } = this.#runtime
    const drainsWithRoot = drain.hasBegun && discovery.state.registry.get(peer)?.root === self.id
    if (isLast || !drainsWithRoot) await this.#byId.get(peer)?.drain()
  }
}
