import { setImmediate } from 'node:timers/promises'
import type { ActorRef } from '../../node/errors/errors.ts'
import type { CallingNetwork } from '../../node/network/network.ts'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import { PING } from '../builtins.ts'
import type { PartWire } from '../streams/argument-pumps.ts'
import type { Target } from './target.ts'
import type { TreeAuth } from '../wire/tree-auth.ts'
import { Lane } from './lane.ts'
import { actorEndedError, type ExitReports } from './exit-reports.ts'
import { LANE_PROTOCOL } from '../wire/protocol.ts'
import type { CallMade, Stats } from '../stats/stats.ts'
import { libp2pWire, type Wire, type WireOwners } from '../wire/wire.ts'
import type { PendingCall } from './pending-call.ts'
import type { Builtins } from '../functions/builtins.ts'

/** Timeout for pre-opening a wire. */
const PREOPEN_TIMEOUT_MS = 5_000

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
  /** Called when a peer's release is below the floor. A guest unsets it, because its lane leads to a gateway. */
  onTooOld: ((peer: ActorRef) => void) | undefined = () => {}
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

  /** Whether a lane to an actor is opening, or has calls. */
  isInUse(id: string): boolean {
    const lane = this.#lanes.get(id)
    if (lane !== undefined && (!lane.live || lane.isInUse)) return true
    return this.#former.values().some((former) => former.peer.id === id)
  }

  /** Closes a lane that is not in use. The next call opens another. */
  closeIdle(id: string): void {
    const lane = this.#lanes.get(id)
    this.#lanes.delete(id)
    lane?.close()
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
    wire.onClose = () => {
      broken = true
    }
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
      isStopping: exitReports.isStopping(id),
      onStopping: () => exitReports.noteStopping(id),
      onTooOld: this.onTooOld,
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

/** Lane streams opened before the first call, to processes that are about to become actors. */
export class PreopenedWires {
  readonly #network: CallingNetwork
  readonly #owners: WireOwners
  /** Keyed by peer id. Resolves to `undefined` if opening fails. */
  readonly #wires = new Map<string, Promise<Wire | undefined>>()

  constructor(network: CallingNetwork, owners: WireOwners) {
    this.#network = network
    this.#owners = owners
  }

  /** Opens a wire to a connected peer, and keeps it until it is taken or closed. */
  open(id: string): void {
    if (this.#wires.has(id)) return
    const opening = this.#open(id)
    this.#wires.set(id, opening)
    const forget = (): void => {
      if (this.#wires.get(id) === opening) this.#wires.delete(id)
    }
    void opening.then((wire) => {
      if (wire === undefined) forget()
      else wire.onClose = forget
    })
  }

  /** Reopens the wire on the best current connection. */
  async move(id: string): Promise<void> {
    const before = this.take(id)
    if (before === undefined) return
    this.open(id)
    const wire = await before
    wire?.close()
  }

  /** Removes and returns the peer's wire, which may still be opening. */
  take(id: string): Promise<Wire | undefined> | undefined {
    const wire = this.#wires.get(id)
    this.#wires.delete(id)
    return wire
  }

  async #open(id: string): Promise<Wire | undefined> {
    try {
      return await withLoopTimeout(PREOPEN_TIMEOUT_MS, async (signal) => {
        const connection = await this.#network.reach(id, [], signal)
        return libp2pWire(await connection.newStream(LANE_PROTOCOL, { signal }), this.#owners.of(id, connection))
      })
    } catch {
      // The first call opens its own wire and reports any error.
      return undefined
    }
  }
}
