import type { ActorVitals, ArbiterSnapshot, MemberSnapshot, MeshEvent } from '../../../observe.ts'
import type { ErrorsView } from '../mesh/read-errors.ts'
import { InstanceHosts } from './instance-hosts.ts'
import { type Rates, ratesBetween } from './rates.ts'
import { type Repeat, REPEAT_MS, repeatKey } from './repeats.ts'
import type { TopOrder } from '../input/choices.ts'
import type { MeshPoll } from './mesh-poll.ts'

/** Maximum events kept. The oldest is dropped first. */
export const MAX_MODEL_EVENTS = 500
/** Maximum departed actors kept. The oldest is dropped first. */
export const MAX_MODEL_GONE = 100

/** The last known state of an actor. */
export interface ActorView {
  readonly member: MemberSnapshot
  readonly arbiter: boolean
  readonly vitals: ActorVitals | undefined
  /** Why the last poll failed, if it did. */
  readonly silent: string | undefined
  /** With `silent`: the actor answered, but this machine lacks the right to see it. */
  readonly isRefused?: boolean | undefined
  /** Read only for an actor in a detail view. */
  readonly errors?: ErrorsView | undefined
  /** Measured only for roots. */
  readonly rttMs: number | undefined
  /** Computed from the last two readings. */
  readonly rates: Rates | undefined
  /** The time of the last poll; 0 for never. */
  readonly askedAt: number
}

/** An actor that has left the mesh. */
export interface GoneView {
  readonly name: string
  readonly id: string
  readonly at: number
  readonly why: string
  /** The source of `why`, by reliability: 0 absent from the member list, 1 a mesh event, 2 the parent's report. */
  readonly source: number
}

/** The roots, actors, rates and events read from a mesh. Its history is bounded, and it uses no clock or I/O. */
export class MeshModel {
  #actors = new Map<string, ActorView>()
  #arbiter: ArbiterSnapshot | null = null
  readonly #events: MeshEvent[] = []
  readonly #gone: GoneView[] = []
  /** Counts for events that have replaced earlier repetitions. */
  #repeats = new WeakMap<MeshEvent, Repeat>()
  /** The latest stored event for each repeat key. */
  readonly #latest = new Map<string, MeshEvent>()
  #polled = new Map<MeshPoll<unknown>, unknown>()
  #instances = new InstanceHosts()

  /** The oldest first. */
  get actors(): readonly ActorView[] {
    return [...this.#actors.values()]
  }

  actor(id: string): ActorView | undefined {
    return this.#actors.get(id)
  }

  get arbiter(): ArbiterSnapshot | null {
    return this.#arbiter
  }

  /** Oldest first, at most 500. Only the latest of repeated events is kept. */
  get events(): readonly MeshEvent[] {
    return this.#events
  }

  get instances(): InstanceHosts {
    return this.#instances
  }

  /** How often an event has repeated recently; undefined if it has not. */
  repeat(event: MeshEvent): Repeat | undefined {
    return this.#repeats.get(event)
  }

  /** The latest first, at most 100. */
  get gone(): readonly GoneView[] {
    return this.#gone
  }

  /** The latest value of a poll. Only live views run polls. */
  polled<T>(poll: MeshPoll<T>): T | undefined {
    return this.#polled.get(poll) as T | undefined
  }

  /** A snapshot that later updates do not change. */
  copy(): MeshModel {
    const copy = new MeshModel()
    copy.#actors = new Map(this.#actors)
    copy.#arbiter = this.#arbiter
    copy.#polled = new Map(this.#polled)
    copy.#events.push(...this.#events)
    copy.#gone.push(...this.#gone)
    copy.#repeats = this.#repeats
    copy.#instances = this.#instances
    return copy
  }

  /** Replaces the member list, and records missing actors as gone. */
  takeMembers(members: readonly MemberSnapshot[], arbiter: ArbiterSnapshot | null, at: number): void {
    const before = this.#actors
    this.#arbiter = arbiter
    this.#instances.takeMembers(members)
    this.#actors = new Map(
      members.map((member) => {
        const known = before.get(member.id)
        const same = known?.member.incarnation === member.incarnation ? known : undefined
        return [member.id, { ...(same ?? UNKNOWN), member, arbiter: member.id === arbiter?.id }]
      }),
    )
    for (const { member } of before.values()) {
      if (this.#actors.has(member.id)) continue
      const { name, id } = this.#instances.named(member)
      this.#noteGone({ name, id, at, why: 'it is not there any more', source: MISSED })
    }
  }

  takeVitals(id: string, vitals: ActorVitals, at: number): void {
    const known = this.#actors.get(id)
    if (known === undefined) return
    const rates = known.vitals === undefined ? undefined : ratesBetween(known.vitals, vitals)
    this.#actors.set(id, { ...known, vitals, silent: undefined, rates, askedAt: at })
  }

  takeErrors(id: string, errors: ErrorsView): void {
    const known = this.#actors.get(id)
    if (known !== undefined) this.#actors.set(id, { ...known, errors })
  }

  takeSilence(id: string, why: string, at: number, isRefused?: boolean): void {
    const known = this.#actors.get(id)
    if (known !== undefined) this.#actors.set(id, { ...known, silent: why, isRefused, rates: undefined, askedAt: at })
  }

  takeRoundTrip(id: string, rttMs: number | undefined): void {
    const known = this.#actors.get(id)
    if (known !== undefined) this.#actors.set(id, { ...known, rttMs })
  }

  takePolled<T>(poll: MeshPoll<T>, value: NoInfer<T> | undefined): void {
    this.#polled.set(poll, value)
  }

  /** Inserts an event in time order. Past events arrive grouped by actor. */
  takeEvent(event: MeshEvent): void {
    this.#instances.takeEvent(event)
    const latest = this.#joinRepeats(event)
    const after = this.#events.findLastIndex(({ at }) => at <= latest.at)
    this.#events.splice(after + 1, 0, latest)
    if (this.#events.length > MAX_MODEL_EVENTS) this.#forget(this.#events.shift()!)
    const gone = goneOf(this.#instances.withHosts(event))
    if (gone !== undefined) this.#noteGone(gone)
  }

  /** Merges an event with its previous repetition, so that repeats do not fill the history. Returns the later one. */
  #joinRepeats(event: MeshEvent): MeshEvent {
    const key = repeatKey(event)
    if (key === undefined) return event
    const before = this.#latest.get(key)
    this.#latest.set(key, event)
    if (before === undefined || Math.abs(event.at - before.at) >= REPEAT_MS) return event
    this.#events.splice(this.#events.indexOf(before), 1)
    const { times, since } = this.#repeats.get(before) ?? { times: 1, since: before.at }
    const latest = before.at > event.at ? before : event
    this.#latest.set(key, latest)
    this.#repeats.set(latest, { times: times + 1, since: Math.min(since, event.at) })
    return latest
  }

  #forget(event: MeshEvent): void {
    const key = repeatKey(event)
    if (key !== undefined && this.#latest.get(key) === event) this.#latest.delete(key)
  }

  /** Keeps one entry per actor, from the most reliable source. */
  #noteGone(gone: GoneView): void {
    const at = this.#gone.findIndex(({ id }) => id === gone.id)
    if (at >= 0) {
      if (this.#gone[at]!.source >= gone.source) return
      this.#gone.splice(at, 1)
    }
    this.#gone.unshift(gone)
    if (this.#gone.length > MAX_MODEL_GONE) this.#gone.pop()
  }
}

const UNKNOWN: Omit<ActorView, 'member' | 'arbiter'> = {
  vitals: undefined,
  silent: undefined,
  rttMs: undefined,
  rates: undefined,
  askedAt: 0,
}

const MISSED = 0
const DECLARED = 1
const SEEN = 2

function goneOf(event: MeshEvent): GoneView | undefined {
  if (event.type === 'down') {
    const { actor, why, by, at } = event
    const words = {
      left: 'it left',
      dead: 'it is dead',
      subtree: 'an actor above it is gone',
      restarted: 'it has restarted',
    }
    const said = by === undefined || by.name === '' ? '' : `, says ${by.name}`
    return { name: actor.name, id: actor.id, at, why: `${words[why]}${said}`, source: DECLARED }
  }
  if (event.type === 'restarting') {
    const { child, why, at } = event
    return { name: child.name, id: child.id, at, why: `${why}; it is started again`, source: SEEN }
  }
  if (event.type !== 'ended' || event.kind === 'task') return undefined
  const { child, outcome, why, at } = event
  const words = { done: 'it was done', cancelled: 'it was cancelled', failed: 'it failed' }[outcome]
  return { name: child.name, id: child.id, at, why: why === undefined ? words : `${words}: ${why}`, source: SEEN }
}

/** Orders actors by a metric, highest first. Those without a value come last. */
export function byMetric(order: TopOrder, a: ActorView, b: ActorView): number {
  return (METRICS[order](b) ?? -1) - (METRICS[order](a) ?? -1)
}

const METRICS: Readonly<Record<TopOrder, (actor: ActorView) => number | undefined>> = {
  calls: ({ rates }) => rates && rates.served + rates.made,
  failures: ({ rates }) => rates?.failed,
  latency: ({ rates }) => rates?.latency?.p99Us,
  streams: ({ rates }) => rates && rates.itemsIn + rates.itemsOut,
  bytes: ({ rates }) => rates && rates.bytesIn + rates.bytesOut,
  cpu: ({ vitals }) => vitals?.cpu.share,
  memory: ({ vitals }) => vitals?.memory.rssBytes,
  loop: ({ vitals }) => vitals?.eventLoop.delayMs?.p99,
}
