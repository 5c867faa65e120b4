import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, type ActorRef, Cancelled, GreenroomError, RemoteActorError } from '../../node/errors/errors.ts'
import type { DiscoverySnapshot, MemberSnapshot, SnapshotOptions } from '../../discovery/lookup/snapshot.ts'
import { builtinId } from '../../rpc/functions/builtins.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'

/** How long to wait for the gate before switching to another root. */
export const GATE_TIMEOUT_MS = 5_000
/** Maximum fallback roots to remember. */
export const MAX_OTHER_GATES = 16

export interface ObserverConnectionOptions {
  readonly mesh: string
  readonly self: ActorRef
  /** The actor that is asked for the state of the mesh. */
  readonly gate: Target
  /** Fallback roots. */
  readonly others?: readonly Target[]
  /** A guest's gate is its gateway, and it has no other. */
  readonly isGuest?: boolean
  portal(target: Target): Portal
  /** Closes any connections that the observer owns. */
  close(): Promise<void>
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

  portal(target: Target): Portal {
    const { name, id, addresses } = target
    return this.#options.portal({ name, id, addresses })
  }

  /** @throws GreenroomError `MESH_UNREACHABLE` if no known root answers */
  async snapshot(options: SnapshotOptions): Promise<DiscoverySnapshot> {
    for (;;) {
      const gate = this.#gate
      try {
        const answer = failAfterLoopTime(
          GATE_TIMEOUT_MS,
          async () => await this.portal(gate).call(builtinId('look'), options),
        )
        return (await answer) as DiscoverySnapshot
      } catch (error) {
        if (!(isSilence(error) || isEnding(error)) || gate.id === this.self.id) throw error
        if (this.#gate === gate) this.#failOver(error)
      }
    }
  }

  /** All live actors, the oldest first. */
  async members(): Promise<MemberSnapshot[]> {
    const members: MemberSnapshot[] = []
    for (let after: string | undefined; ;) {
      const page = await this.snapshot(after === undefined ? {} : { after })
      members.push(...page.members)
      if (page.next === null) break
      after = page.next
    }
    this.#remember(members.filter(({ parent }) => parent === null))
    this.#children = new Set(members.filter(({ parent }) => parent !== null).map(({ id }) => id))
    return members
  }

  /** Whether a silent child was alive in the last member list. Refreshes the list in the background. */
  isAlive(id: string): boolean {
    if (!this.#children.has(id)) return false
    if (this.#refreshing) return true
    this.#refreshing = true
    void this.scope
      .run(async () => await this.members())
      .catch(() => this.#children.clear())
      .finally(() => (this.#refreshing = false))
    return true
  }

  /** Switches from an unresponsive gate to another root. @throws GreenroomError `MESH_UNREACHABLE` */
  leaveGate(gate: Target, cause: unknown): void {
    if (this.#gate === gate) this.#failOver(cause)
  }

  async close(): Promise<void> {
    this.scope.cancel('the observer has left')
    await this.#options.close()
    this.scope.close()
  }

  #failOver(cause: unknown): void {
    if (this.#options.isGuest === true) {
      if (!isSilence(cause) && !isEnding(cause)) throw cause
      throw new GreenroomError('MESH_UNREACHABLE', `the gateway of mesh '${this.mesh}' does not answer`, { cause })
    }
    const [next] = this.#others.values()
    if (next === undefined)
      throw new GreenroomError('MESH_UNREACHABLE', `no root of mesh '${this.mesh}' answers any more`, { cause })
    this.#others.delete(next.id)
    this.#gate = next
  }

  #remember(roots: readonly Target[]): void {
    this.#others.clear()
    for (const { name, id, addresses } of roots) {
      if (this.#others.size >= MAX_OTHER_GATES) return
      if (id !== this.#gate.id) this.#others.set(id, { name, id, addresses })
    }
  }
}

/** Whether a call got no answer, as opposed to an error in reply. */
export function isSilence(error: unknown): boolean {
  if (error instanceof ActorDied) return true
  return error instanceof GreenroomError && (error.code === 'DEADLINE_EXCEEDED' || error.code === 'ACTOR_TOO_SLOW')
}

/** Whether the callee is shutting down, and so rejects every call. */
function isEnding(error: unknown): boolean {
  return error instanceof RemoteActorError && error.cause instanceof Cancelled
}
