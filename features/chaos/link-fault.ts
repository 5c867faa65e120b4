import { onDiscoveryEvent } from '../../discovery/lookup/events.ts'
import { targetOf } from '../../discovery/records/actor-info.ts'
import { delayInput } from '../../node/network/libp2p-internals/transport-input.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { holdableWait } from '../../nursery/runtime/teardown.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { CHAOS_LINKS } from './builtins.ts'
import type { LinkRule } from './fault.ts'

/** Milliseconds that a root waits for busy descendants before it applies a rule itself. */
const FORWARD_MS = 250

/** Milliseconds on a monotonic clock that all processes of a machine share. */
export function machineTime(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}

/** One actor's part in a partition or delay. It holds back only its own input, and the other end does the same. */
export class LinkFault {
  readonly #runtime: ActorRuntime
  readonly #rule: LinkRule
  /** The root of each actor at the start. The registry drops the other side of a long partition. */
  readonly #rootOf: ReadonlyMap<string, string>
  readonly #undo: (() => void)[] = []
  #isOver = false

  constructor(runtime: ActorRuntime, rule: LinkRule) {
    this.#runtime = runtime
    this.#rule = rule
    this.#rootOf = new Map(Array.from(runtime.discovery.state.registry.actors(), ({ peerId, root }) => [peerId, root]))
  }

  /** Undefined once the fault is over. */
  get rule(): LinkRule | undefined {
    return machineTime() < this.#rule.until ? this.#rule : undefined
  }

  async start(): Promise<void> {
    const { network, self, root, discovery } = this.#runtime
    const { kind, delayMs, until } = this.#rule
    const leftMs = until - machineTime()
    if (leftMs <= 0) return
    const timer = outsideScopes(() => setTimeout(() => this.end(), leftMs))
    this.#undo.push(() => clearTimeout(timer))
    if (self.id === root) {
      // For descendants that were booting already. Later ones inherit the rule.
      this.#undo.push(
        onDiscoveryEvent(discovery, (event) => {
          if (event.type === 'up') void this.#forward(event.actor.id)
        }),
      )
      // Descendants go first, because this root's part may hold back their answers.
      const forwarded = Promise.all(this.#rootOf.keys().map(async (id) => await this.#forward(id)))
      await holdableWait(Math.min(FORWARD_MS, leftMs / 2), forwarded)
    }
    if (this.#isOver) return
    if (kind === 'partition') this.#undo.push(network.refusePeers((peer) => this.#affects(peer)))
    const ms = { delay: delayMs, freeze: leftMs, partition: Infinity }[kind]
    const unwatch = network.eachConnection((connection) => {
      if (this.#affects(connection.remotePeer.toString())) this.#undo.push(delayInput(connection, ms))
    })
    this.#undo.push(unwatch)
  }

  /** Lets peers in again, and then delivers what was held. */
  end(): void {
    this.#isOver = true
    for (const undo of this.#undo.splice(0)) outsideScopes(undo)
  }

  #affects(peer: string): boolean {
    const { self, root: ownRoot, discovery } = this.#runtime
    const { kind, target, roots } = this.#rule
    const peerRoot = this.#rootOf.get(peer) ?? discovery.state.registry.get(peer)?.root ?? peer
    const isInside = (id: string, root: string): boolean => id === target || (kind !== 'freeze' && root === target)
    return roots.includes(peerRoot) && isInside(peer, peerRoot) !== isInside(self.id, ownRoot)
  }

  /** Passes the rule on if the actor is a descendant. */
  async #forward(id: string): Promise<void> {
    const { self, discovery, rpc, scope } = this.#runtime
    const record = discovery.state.registry.get(id)
    if (record?.root !== self.id || id === self.id) return
    const { kind, target, roots, delayMs, until } = this.#rule
    const portal = rpc.portal(targetOf(record))
    // The call fails if the actor has just ended.
    await scope.run(async () => await ask(portal, CHAOS_LINKS, kind, target, roots, delayMs, 0, until)).catch(() => {})
  }
}
