import { type DiscoveryEvent, MAX_KEPT_NEWS } from '../../discovery/lookup/events.ts'
import { type EndedSnapshot, type MemberSnapshot, SNAPSHOT_ENDED } from '../../discovery/shell/snapshot.ts'
import type { ActorInfo } from '../../discovery/records/actor-info.ts'
import { withoutPlansGroup } from '../../discovery/records/plans-group.ts'

/** Two roots' reports of a change within this time count as one. @limit Internal */
const SAME_EVENT_MS = 5_000
/**
 * Discovery events that an observer remembers, so that it repeats none after it has changed to another root.
 * @limit Internal
 */
const MAX_COMPARED_EVENTS = 4_096

/** A gate's view of the mesh. Times are on the gate's clock. */
export interface GateView {
  readonly at: number
  readonly startedAt: number
  readonly members: readonly MemberSnapshot[]
  readonly ended: readonly EndedSnapshot[]
}

interface Yielded {
  readonly key: string
  readonly at: number
  /** The actor that came, changed or went. */
  readonly actor: string | undefined
}

/**
 * A follower's position in the discovery events of a mesh, which it keeps when it changes gates.
 *
 * Roots do not number events, and each has its own order and clock. So the cursor compares events by content, with
 * what it has yielded. It does no I/O. `now` is on the follower's monotonic clock.
 */
export class EventCursor {
  readonly #startedAt: number
  /** Live actors, according to the events so far. */
  readonly #members = new Map<string, ActorInfo>()
  readonly #yielded: Yielded[] = []
  /** When events were yielded that the current gate may report again, by key. Undefined at the first gate. */
  #expected: Map<string, number[]> | undefined
  #arbiter: string | undefined
  /** The gate's clock minus the follower's. */
  #offset: number
  #isSettled = true

  /** @param startedAt when the follower subscribed */
  constructor(view: GateView, startedAt: number, now: number) {
    this.#startedAt = startedAt
    this.#offset = view.at - now
    for (const member of view.members) this.#members.set(member.id, infoOf(member))
  }

  /** False while the cursor may differ from the gate's view. {@link reconcile} is then due. */
  get isSettled(): boolean {
    return this.#isSettled
  }

  /** Records that events of the current gate were dropped. */
  lose(): void {
    this.#isSettled = false
    this.#expected ??= new Map()
  }

  /** Records a past event. Returns false if it is so recent that it has also come as a live one. */
  acceptPast(event: DiscoveryEvent): boolean {
    const [key, at] = [keyOf(event), event.at - this.#offset]
    if (at < this.#startedAt) this.#yielded.unshift({ key, at, actor: undefined })
    return at < this.#startedAt || !this.#yielded.some((one) => one.key === key && one.at >= this.#startedAt)
  }

  /** Records an event of the current gate. Returns false if it has been yielded before, or is of no interest. */
  accept(event: DiscoveryEvent, now: number): boolean {
    if (event.type === 'updated' && this.#changesOnlyPlans(event.actor)) {
      this.#members.set(event.actor.id, event.actor)
      return false
    }
    if (this.#expected !== undefined && (this.#takeExpected(event, now) || this.#changesNothing(event))) return false
    this.#record(event, now)
    return true
  }

  /**
   * Moves to another gate. Returns the events that were missed, and whether those are known to be all.
   *
   * @param history the new gate's recent events, which cover roots but not their descendants
   * @param heardAt when the former gate was last known to answer
   */
  resume(
    history: readonly DiscoveryEvent[],
    view: GateView,
    heardAt: number,
    now: number,
  ): { readonly events: DiscoveryEvent[]; readonly isComplete: boolean } {
    this.#offset = view.at - now
    const expected = new Map<string, number[]>()
    this.#expected = expected
    for (const { key, at } of this.#yielded) expected.getOrInsert(key, []).push(at)
    // The former gate may have been behind the new one.
    const since = Math.max(this.#startedAt, heardAt - SAME_EVENT_MS)
    const events: DiscoveryEvent[] = []
    for (const event of history) {
      const at = event.at - this.#offset
      if (at < since) this.#takeExpected(event, at)
      else if (this.accept(event, at)) events.push(event)
    }
    events.push(...this.reconcile(view, now))
    // The gate is past the events of actors that it knows. Another `up` or `down` of theirs is a new one.
    for (const { id } of [...view.members, ...view.ended])
      for (const type of ['up', 'down']) expected.delete(`${type} ${id}`)

    const reported = new Set(this.#yielded.map(({ actor }) => actor))
    const ended = view.ended.filter(({ agoMs }) => now - agoMs > since)
    const keptSince = history.length < MAX_KEPT_NEWS ? view.startedAt : history[0]!.at
    const isComplete =
      keptSince - this.#offset <= heardAt && ended.length < SNAPSHOT_ENDED && ended.every(({ id }) => reported.has(id))
    return { events, isComplete }
  }

  /** Returns the events that lead from the actors yielded so far to those of the gate's view. */
  reconcile(view: GateView, now: number): DiscoveryEvent[] {
    const { at } = view
    const live = new Map(view.members.map((member) => [member.id, infoOf(member)]))
    const ended = new Map(view.ended.map((one) => [one.id, one]))
    // The gate may not have heard yet of a change that another one has just reported.
    const changed = new Set(this.#yielded.filter((one) => now - one.at < SAME_EVENT_MS).map(({ actor }) => actor))
    const events: DiscoveryEvent[] = []
    this.#isSettled = true
    for (const actor of this.#members.values()) {
      if (live.has(actor.id)) continue
      const end = ended.get(actor.id)
      const isOrphan = actor.parent !== undefined && !this.#members.has(actor.parent)
      if (end === undefined && !isOrphan && changed.has(actor.id)) this.#isSettled = false
      else {
        const why = end?.how ?? (isOrphan ? 'subtree' : 'dead')
        events.push({ at: at - (end?.agoMs ?? 0), type: 'down', actor, why, by: why === 'dead' ? end?.by : undefined })
        this.#record(events.at(-1)!, now)
      }
    }
    for (const actor of live.values()) {
      const known = this.#members.get(actor.id)
      if (known !== undefined && describe(known) === describe(actor)) continue
      if (changed.has(actor.id)) this.#isSettled = false
      else {
        events.push({ at, type: known === undefined ? 'up' : 'updated', actor })
        this.#record(events.at(-1)!, now)
      }
    }
    return events
  }

  #record(event: DiscoveryEvent, at: number): void {
    const key = keyOf(event)
    if (event.type === 'up' || event.type === 'updated') this.#members.set(event.actor.id, event.actor)
    if (event.type === 'down') this.#members.delete(event.actor.id)
    if (event.type === 'arbiter') this.#arbiter = key
    // An actor that was gone with its ancestor can return, so the next `up` is not the old one.
    if (event.type === 'down' && event.why === 'subtree') this.#expected?.delete(`up ${event.actor.id}`)
    const actor = event.type === 'up' || event.type === 'updated' || event.type === 'down' ? event.actor.id : undefined
    this.#yielded.push({ key, at, actor })
    if (this.#yielded.length > MAX_COMPARED_EVENTS) this.#yielded.shift()
  }

  #takeExpected(event: DiscoveryEvent, at: number): boolean {
    const times = this.#expected?.get(keyOf(event)) ?? []
    const found = times.findIndex((time) => Math.abs(time - at) <= SAME_EVENT_MS)
    if (found >= 0) times.splice(found, 1)
    return found >= 0
  }

  #changesOnlyPlans(actor: ActorInfo): boolean {
    const known = this.#members.get(actor.id)
    return known !== undefined && known.groups.join() !== actor.groups.join() && describe(known) === describe(actor)
  }

  #changesNothing(event: DiscoveryEvent): boolean {
    if (event.type === 'arbiter') return keyOf(event) === this.#arbiter
    if (event.type === 'up') return this.#members.has(event.actor.id)
    if (event.type === 'down') return !this.#members.has(event.actor.id)
    if (event.type !== 'updated') return false
    const known = this.#members.get(event.actor.id)
    return known === undefined || describe(known) === describe(event.actor)
  }
}

/** Equal for the reports that different roots make of one change. Other events equal only themselves. */
function keyOf(event: DiscoveryEvent): string {
  switch (event.type) {
    case 'up':
    case 'down':
      return `${event.type} ${event.actor.id}`
    case 'arbiter':
      return `arbiter ${event.term} ${event.actor?.id} ${event.provisional}`
    case 'suspected':
    case 'refuted':
    case 'banned':
    case 'unbanned':
      return `${event.type} ${event.peer.id}`
    case 'rotated':
      return `rotated ${event.epoch}`
    default:
      return `${event.type} ${event.at}`
  }
}

function describe({ addresses, modules, tags, groups, version }: ActorInfo): string {
  return JSON.stringify([addresses, modules, tags, withoutPlansGroup(groups), version])
}

function infoOf({ name, id, addresses, modules, tags, groups, version, parent, root }: MemberSnapshot): ActorInfo {
  return {
    name,
    id,
    addresses,
    modules,
    tags,
    groups,
    version: version ?? undefined,
    parent: parent ?? undefined,
    root,
  }
}
