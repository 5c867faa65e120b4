import type { DiscoveryEvent } from '../../discovery/lookup/events.ts'
import { LOOK } from '../../discovery/shell/builtins.ts'
import type { DiscoverySnapshot, MemberSnapshot, SnapshotOptions } from '../../discovery/shell/snapshot.ts'
import { type ActorRef, GreenroomError } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { OBSERVE } from '../../nursery/events/builtins.ts'
import { type Observed, type ObserveRequest, readObserved } from '../../nursery/events/observed.ts'
import { PING } from '../../rpc/builtins.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { isStopping } from '../../rpc/caller/refusals.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { ask, askStream } from '../../rpc/functions/define-builtin.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import { askWithin, firstToAnswer, isSilence, withRootsTried } from '../../nursery/inspect/ask-all.ts'
import type { GateView } from './event-cursor.ts'

/** How long to wait for the gate before switching to another root. @limit Internal */
export const GATE_TIMEOUT_MS = 5_000
/** Maximum fallback roots to remember. @limit Internal */
const MAX_OTHER_GATES = 16

interface ObserverConnectionOptions {
  readonly mesh: string
  readonly self: ActorRef
  /** The actor that is asked for the state of the mesh. */
  readonly gate: Target
  /** Fallback roots. */
  readonly others?: readonly Target[]
  /** A guest's gate is its gateway, and it has no other. */
  readonly isGuest?: boolean
  readonly rpc: Rpc
  /** Connects to a root without a relay, which only a gate could choose. */
  readonly dial?: (root: Target) => Promise<void>
  /** Saves live roots for later observers. It never rejects. */
  readonly saveRoots?: ((roots: readonly Target[]) => Promise<void>) | undefined
  /** Closes the connections, if the observer owns them. */
  readonly close?: (() => Promise<void>) | undefined
}

/** An observer's access to a mesh through its gate: this process's actor, or a root, with failover to other roots. */
export class ObserverConnection {
  readonly mesh: string
  readonly self: ActorRef
  /** The scope of the observer's background work. `close` cancels it. */
  readonly scope = new CancelScope()
  readonly #options: ObserverConnectionOptions
  #gate: Target
  readonly #others = new Map<string, Target>()
  /** The actors below roots, as last listed. */
  #children = new Set<string>()
  #refreshing = false
  #saving: Promise<void> = Promise.resolve()

  constructor(options: ObserverConnectionOptions) {
    this.mesh = options.mesh
    this.self = options.self
    this.#options = options
    this.#gate = options.gate
    this.#remember(options.others ?? [])
  }

  get gate(): Target {
    return this.#gate
  }

  portal({ name, id, addresses }: Target): Portal {
    return this.#options.rpc.portal({ name, id, addresses })
  }

  /** @throws GreenroomError `MESH_UNREACHABLE` if no known root answers */
  async snapshot(options: SnapshotOptions): Promise<DiscoverySnapshot> {
    return await this.#atGate(async (gate) => await this.#look(gate, options))
  }

  /** All live actors, the oldest first. @throws as {@link snapshot} */
  async members(): Promise<MemberSnapshot[]> {
    return [...(await this.#atGate(async (gate) => await this.viewOf(gate))).members]
  }

  /** All live roots, the oldest first. @throws as {@link snapshot} */
  async roots(): Promise<MemberSnapshot[]> {
    return (await this.members()).filter(({ parent }) => parent === null)
  }

  /** Reads one gate's whole view, without failover. */
  async viewOf(gate: Target): Promise<GateView> {
    let page = await this.#look(gate, {})
    const members = [...page.members]
    while (page.next !== null) {
      page = await this.#look(gate, { after: page.next })
      members.push(...page.members)
    }
    const roots = members.filter(({ parent }) => parent === null)
    this.#remember(roots)
    this.#save(roots)
    this.#children = new Set(members.filter(({ parent }) => parent !== null).map(({ id }) => id))
    return { at: page.at, startedAt: page.self.incarnation, members, ended: page.ended }
  }

  /** A root's wall clock minus this process's monotonic clock. It errs low, by at most a round trip. */
  async clockOffsetOf(root: Target): Promise<number> {
    const { at } = await this.#look(root, { limit: 0 })
    return at - performance.now()
  }

  async ping(target: Target): Promise<void> {
    await ask(this.portal(target), PING)
  }

  /** Yields an actor's past items as the first batch, and then its live ones. */
  async *observe(target: Target, request: ObserveRequest): AsyncGenerator<readonly Observed[]> {
    for await (const batch of askStream(this.portal(target), OBSERVE, request))
      yield Array.isArray(batch) ? batch.flatMap((item) => readObserved(item) ?? []) : []
  }

  /** Keeps the fallback roots current while nobody lists the members. */
  noteEvent(event: DiscoveryEvent): void {
    if (event.type === 'down') this.#others.delete(event.actor.id)
    if ((event.type === 'up' || event.type === 'updated') && event.actor.parent === undefined)
      this.#remember([...this.#others.values(), event.actor])
    if (event.type === 'up' && event.actor.parent === undefined) this.#save([event.actor])
  }

  nameOf(id: string): string | undefined {
    return (id === this.#gate.id ? this.#gate : this.#others.get(id))?.name
  }

  /** Whether a silent child was alive in the last member list. Refreshes the list in the background. */
  isAlive(id: string): boolean {
    if (!this.#children.has(id)) return false
    if (this.#refreshing) return true
    this.#refreshing = true
    void this.scope
      .run(async () => await this.members())
      .catch(() => this.#children.clear())
      .finally(() => {
        this.#refreshing = false
      })
    return true
  }

  /**
   * Replaces a gate that has failed with the first root that answers. After silence, that may be the same one.
   *
   * @throws GreenroomError `MESH_UNREACHABLE`
   */
  async failOver(gate: Target, cause: unknown, passedOver: ReadonlySet<string> = new Set()): Promise<void> {
    if (this.#gate.id !== gate.id) return
    if (this.#options.isGuest === true) {
      if (!isSilence(cause) && !isStopping(cause)) throw cause
      throw new GreenroomError('MESH_UNREACHABLE', `the gateway of mesh '${this.mesh}' does not answer`, { cause })
    }
    const candidates = [...this.#others.values(), ...(isSilence(cause) ? [gate] : [])]
    const probe = async (tried: Target): Promise<void> => {
      await this.#options.dial?.(tried)
      await this.ping(tried)
    }
    const { root } = await firstToAnswer(
      candidates.filter(({ id }) => !passedOver.has(id)),
      async (tried) => await askWithin(GATE_TIMEOUT_MS, async () => await probe(tried)),
    )
    // Another request may have found a gate meanwhile.
    if (this.#gate.id !== gate.id) return
    if (root === undefined) {
      const error = new GreenroomError('MESH_UNREACHABLE', `no root of mesh '${this.mesh}' answers any more`, { cause })
      throw withRootsTried(error, [gate, ...this.#others.values()])
    }
    this.#gate = root
    this.#remember([...this.#others.values(), gate])
  }

  async close(): Promise<void> {
    this.scope.cancel('the observer has left')
    await this.#options.close?.()
    await this.#saving
    this.scope.close()
  }

  async #atGate<T>(ask: (gate: Target) => Promise<T>): Promise<T> {
    const failed = new Set<string>()
    for (;;) {
      const gate = this.#gate
      try {
        return await ask(gate)
      } catch (error) {
        if (!(isSilence(error) || isStopping(error)) || gate.id === this.self.id) throw error
        await this.failOver(gate, error, failed.add(gate.id))
      }
    }
  }

  async #look(target: Target, options: SnapshotOptions): Promise<DiscoverySnapshot> {
    return await askWithin(GATE_TIMEOUT_MS, async () => await ask(this.portal(target), LOOK, options))
  }

  #save(roots: readonly Target[]): void {
    this.#saving = this.#saving.then(async () => await this.#options.saveRoots?.(roots))
  }

  #remember(roots: readonly Target[]): void {
    this.#others.clear()
    for (const { name, id, addresses } of roots) {
      if (this.#others.size >= MAX_OTHER_GATES) return
      if (id !== this.#gate.id) this.#others.set(id, { name, id, addresses })
    }
  }
}
