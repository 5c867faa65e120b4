import { setImmediate } from 'node:timers/promises'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { PING } from '../builtins.ts'
import type { PartWire } from '../streams/argument-pumps.ts'
import type { Target } from './target.ts'
import type { TreeAuth } from '../wire/tree-auth.ts'
import { Lane } from './lane.ts'
import { actorEndedError, type ExitReports } from './exit-reports.ts'
import { LANE_PROTOCOL } from '../wire/protocol.ts'
import type { CallMade, Stats } from '../stats/stats.ts'
import type { Wire } from '../wire/wire.ts'
import type { PendingCall } from './pending-call.ts'
import type { Builtins } from '../functions/builtins.ts'

export interface LanesOptions {
  readonly treeAuth: TreeAuth
  readonly stats: Stats
  readonly builtins: Builtins
  readonly exitReports: ExitReports
  /** Opens a stream. @throws ActorDied if the actor is unreachable */
  readonly openWire: (target: Target, protocol: string) => Promise<Wire>
  readonly openPart: (target: Target, scope: CancelScope) => Promise<PartWire>
  readonly explainLoss: (id: string) => string
}

/** The lanes of this process: one to each actor that it calls, opened at the first call. */
export class Lanes {
  readonly #options: LanesOptions
  readonly #lanes = new Map<string, Lane>()
  /** Replaced lanes that still have calls. */
  readonly #former = new Set<Lane>()
  #grants: readonly Uint8Array[] = []
  #lastId = 0
  readonly #nextId = (): number => ++this.#lastId

  constructor(options: LanesOptions) {
    this.#options = options
  }

  get(id: string): Lane | undefined {
    return this.#lanes.get(id)
  }

  /** Returns the lane to an actor, opening one if needed. It accepts calls immediately. */
  to(target: Target): Lane {
    return this.#lanes.get(target.id) ?? this.#start(target)
  }

  /** Returns the old lane during a migration, for requests that need no ordering. */
  leaving(id: string): Lane | undefined {
    if (this.#lanes.get(id)?.live !== false) return undefined
    return [...this.#former].findLast((lane) => lane.peer.id === id && lane.live)
  }

  /** The calls that have no outcome yet. */
  activeCalls(): CallMade[] {
    return this.#all().flatMap((lane) => [...lane.activeCalls()])
  }

  /** The calls to one actor that have no outcome yet. */
  callsTo(id: string): PendingCall[] {
    return this.#all().flatMap((lane) => (lane.peer.id === id ? lane.pendingCalls() : []))
  }

  /**
   * Migrates to the best current connection. Earlier calls stay on the old lane. The new lane opens only after they
   * have all arrived, which preserves call order.
   */
  async move(id: string): Promise<void> {
    const before = this.#lanes.get(id)
    if (before === undefined) return
    await before.opened.catch(() => {})
    if (this.#lanes.get(id) !== before || !before.live) return
    const target = { ...before.peer, addresses: [] }
    // Keep the old lane if no new stream opens.
    const wire = await this.#options.openWire(target, LANE_PROTOCOL).catch(() => undefined)
    if (wire === undefined) return
    if (this.#lanes.get(id) !== before || !before.live) return wire.close()
    const lane = this.#add(target, before)
    this.#former.add(before)
    let broken = false
    wire.onClose = () => void (broken = true)
    await hasArrived(before)
    before.retire()
    if (broken) await this.#open(lane, target)
    else lane.open(wire)
  }

  /** Replaces the grants that every lane shows to its callee. */
  showGrants(grants: readonly Uint8Array[]): void {
    this.#grants = grants
    for (const lane of this.#all()) lane.showGrants(grants)
  }

  close(): void {
    for (const lane of this.#all()) lane.close()
    this.#lanes.clear()
  }

  #all(): Lane[] {
    return [...this.#lanes.values(), ...this.#former]
  }

  #start({ name, id, addresses }: Target): Lane {
    const target = { name, id, addresses }
    const lane = this.#add(target)
    // The lane is shared, so cancelling its first caller must not abort the dial.
    void outsideScopes(async () => await this.#open(lane, target))
    return lane
  }

  #add(target: Target, before?: Lane): Lane {
    const { name, id } = target
    const { treeAuth, stats, builtins, exitReports, openPart, explainLoss } = this.#options
    const lane = new Lane({
      peer: { name, id },
      before,
      nextId: this.#nextId,
      peerAuth: treeAuth.forPeer(id),
      stats,
      builtins,
      onClose: async () => {
        this.#forget(lane)
        return await exitReports.of(id)
      },
      openPart: async (scope) => await openPart(target, scope),
      explainLoss: () => explainLoss(id),
    })
    lane.showGrants(this.#grants)
    this.#lanes.set(id, lane)
    return lane
  }

  async #open(lane: Lane, target: Target): Promise<void> {
    // A dial to a silent host would time out long after the actor is known to be gone.
    this.#options.exitReports.onDeath(target.id, (death) => {
      if (lane.live) return
      this.#forget(lane)
      lane.fail(actorEndedError(target, death, death))
    })
    try {
      lane.open(await this.#options.openWire(target, LANE_PROTOCOL))
    } catch (error) {
      this.#forget(lane)
      lane.fail(error as Error)
    }
  }

  #forget(lane: Lane): void {
    this.#former.delete(lane)
    if (this.#lanes.get(lane.peer.id) === lane) this.#lanes.delete(lane.peer.id)
  }
}

/** Resolves when the peer has started all of the lane's calls, or the lane is lost. */
async function hasArrived(lane: Lane): Promise<void> {
  // Let callers that already hold the lane send in this turn.
  await setImmediate()
  // The actor's scope may be cancelled, but clean-up calls must stay ordered too.
  const scope = new CancelScope()
  try {
    const last = await lane.start(PING.id, [], 'value', scope)
    await last.outcome
  } catch {
    // The connection is gone.
  } finally {
    scope.close()
  }
}
