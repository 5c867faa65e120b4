import { setTimeout as delay } from 'node:timers/promises'
import { type DiscoveryEvent, MAX_KEPT_NEWS } from '../../discovery/lookup/events.ts'
import { raceTasks } from '../../node/async/race-tasks.ts'
import { ActorDied, showActor } from '../../node/errors/errors.ts'
import { currentScope, currentSignal } from '../../node/scopes/cancel-scope.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { type Observed, type ObserveRequest, refOf } from '../../nursery/events/observed.ts'
import { askWithin, isSilence, reasonOf } from '../../nursery/inspect/ask-all.ts'
import { EventCursor } from './event-cursor.ts'
import type { Gap } from './mesh-observer.ts'
import type { ObserverConnection } from './observer-connection.ts'
import { OBSERVE_AGAIN_MS } from './tree-follower.ts'

/** How often an observer that follows events pings the actor whose view it reads. @limit Internal */
const GATE_PROBE_MS = 1_000
/** Silence before it looks for another. @limit Internal */
const GATE_SILENCE_MS = 3_000

/** Selects a root's discovery events, with all that it has kept. */
export const DISCOVERY_REQUEST: ObserveRequest = {
  events: false,
  level: 'silent',
  below: false,
  discovery: true,
  recent: MAX_KEPT_NEWS,
}

export interface GateListener {
  /** Called once, at the first subscription, with the current roots, oldest first. */
  onStart(roots: readonly Target[]): void
  onEvent(gate: Target, event: DiscoveryEvent): void
  /** Discovery events are missing, or may be. */
  onGap(gap: Gap): void
  /** Called after each ping, with the reason if it had no answer. */
  onProbe(gate: Target, why: string | undefined): void
}

/** Follows the discovery events of a mesh at the observer's gate, and at another root once that gate fails. */
export class GateFollower {
  readonly #connection: ObserverConnection
  readonly #listener: GateListener
  readonly #startedAt = performance.now()
  #cursor: EventCursor | undefined
  /** The last subscription's gate, and the time up to which its events have arrived. */
  #heard: { readonly gate: Target; at: number } | undefined

  constructor(connection: ObserverConnection, listener: GateListener) {
    this.#connection = connection
    this.#listener = listener
  }

  /** Runs until cancelled. @throws GreenroomError `MESH_UNREACHABLE` if the gate is gone and no other root answers */
  async run(): Promise<never> {
    for (;;) {
      const { gate } = this.#connection
      const before = this.#heard
      try {
        // This returns once the observer has another gate.
        await raceTasks(
          () => this.#read(gate),
          () => this.#probe(gate),
        )
      } catch (error) {
        currentScope().throwIfCancelled()
        await this.#connection.failOver(gate, error)
        if (this.#heard !== before) continue
        // Roots that answer pings may still refuse every subscription.
        if (!isSilence(error)) this.#listener.onProbe(gate, reasonOf(error))
        await delay(OBSERVE_AGAIN_MS, undefined, { signal: currentSignal() })
      }
    }
  }

  /** Records an event of a root's history. Returns false if the listener has had it as a live event. */
  acceptPast(event: DiscoveryEvent): boolean {
    return this.#cursor?.acceptPast(event) ?? true
  }

  async #read(gate: Target): Promise<never> {
    let isFirst = true
    for await (const batch of this.#connection.observe(gate, DISCOVERY_REQUEST)) {
      if (isFirst) await this.#subscribed(gate, batch)
      else for (const item of batch) this.#take(gate, item)
      isFirst = false
    }
    throw new ActorDied(gate, 'its event stream ended')
  }

  /** The members are listed after subscribing, so that no change in between is missed. */
  async #subscribed(gate: Target, history: readonly Observed[]): Promise<void> {
    const subscribedAt = performance.now()
    const view = await this.#connection.viewOf(gate)
    const former = this.#heard
    this.#heard = { gate, at: subscribedAt }
    if (this.#cursor === undefined || former === undefined) {
      this.#cursor = new EventCursor(view, this.#startedAt, performance.now())
      return this.#listener.onStart(view.members.filter(({ parent }) => parent === null))
    }
    const kept = history.flatMap((item) => ('discovery' in item ? [item.discovery] : []))
    const { events, isComplete } = this.#cursor.resume(kept, view, former.at, performance.now())
    if (!isComplete) {
      const why = `its events were interrupted, and ${showActor(gate)} does not know all that happened meanwhile`
      this.#listener.onGap({ at: Date.now(), type: 'silent', actor: refOf(former.gate), why })
    }
    for (const event of events) this.#emit(gate, event)
  }

  #take(gate: Target, item: Observed): void {
    if ('missed' in item) {
      this.#cursor!.lose()
      this.#listener.onGap({ at: Date.now(), type: 'lagged', missed: item.missed, actor: refOf(gate) })
    } else if ('discovery' in item && this.#cursor!.accept(item.discovery, performance.now()))
      this.#emit(gate, item.discovery)
  }

  #emit(gate: Target, event: DiscoveryEvent): void {
    this.#connection.noteEvent(event)
    this.#listener.onEvent(gate, event)
  }

  /** A frozen root keeps its streams open, and cannot report its own death. */
  async #probe(gate: Target): Promise<void> {
    const connection = this.#connection
    const before = this.#heard
    while (connection.gate.id === gate.id) {
      await delay(GATE_PROBE_MS, undefined, { signal: currentSignal() })
      const sentAt = performance.now()
      try {
        if (gate.id !== connection.self.id) await askWithin(GATE_SILENCE_MS, async () => await connection.ping(gate))
        if (this.#heard === before) continue
        this.#heard!.at = sentAt
        this.#listener.onProbe(gate, undefined)
        if (!this.#cursor!.isSettled) await this.#reconcile(gate)
      } catch (error) {
        currentScope().throwIfCancelled()
        // An error is an answer too. If the gate is ending, so is its stream.
        if (!isSilence(error)) continue
        this.#listener.onProbe(gate, reasonOf(error))
        await connection.failOver(gate, error).catch((unreachable: unknown) => {
          // Silence is not death. With no other root to ask, an open subscription waits for this one.
          if (this.#heard === before || currentScope().cancelled) throw unreachable
        })
      }
    }
  }

  async #reconcile(gate: Target): Promise<void> {
    const view = await this.#connection.viewOf(gate)
    for (const event of this.#cursor!.reconcile(view, performance.now())) this.#emit(gate, event)
  }
}
