import { step } from '../../../discovery/core/core.ts'
import type { Effect, Event } from '../../../discovery/core/state/effect.ts'
import { SPAN } from '../../../discovery/core/registry/buckets.ts'
import type { Digest, EndNotice, Fact, VerifiedRecord } from '../../../discovery/core/registry/fact.ts'
import type { Input } from '../../../discovery/core/state/input.ts'
import type { CoreLimits } from '../../../discovery/core/registry/limits.ts'
import type { Message, State } from '../../../discovery/core/state/messages.ts'
import { seatInMemory } from '../../../discovery/core/state/seat-state.ts'
import { type CoreOptions, type CoreState, createCore } from '../../../discovery/core/state/state.ts'
import { PROTOCOL } from '../../../node/system/release-floor.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import type { ActorRecord } from '../../../discovery/records/record.ts'
import { seal } from '../../simulator/actor.ts'
import { seeded } from '../../simulator/rng.ts'

/** A record of some actor: a root on a machine of its own, unless `parent` is given. */
export function record(peerId: string, fields: Partial<ActorRecord> = {}): ActorRecord {
  return {
    mesh: 'sim',
    peerId,
    name: `name of ${peerId}`,
    root: fields.parent ?? peerId,
    inc: 1,
    rev: 0,
    seq: 0,
    addrs: [`/sim/${peerId}`],
    status: 'up',
    modules: [],
    meta: {},
    protocol: PROTOCOL,
    ...(fields.parent === undefined && { profile: 'loopback', seat: { id: peerId, turn: 1, join: 'none' } }),
    ...fields,
  }
}

export function known(peerId: string, fields: Partial<ActorRecord> = {}): VerifiedRecord {
  const plain = record(peerId, fields)
  return { record: plain, signed: seal(plain) }
}

export function recordFact(peerId: string, fields: Partial<ActorRecord> = {}): Fact {
  return { kind: 'record', known: known(peerId, fields) }
}

/** A root of the last release, which has no seat. */
export function olderRootFact(peerId: string, fields: Partial<ActorRecord> = {}): Fact {
  const { protocol: _protocol, seat: _seat, ...older } = record(peerId, fields)
  return { kind: 'record', known: { record: older, signed: seal(older) } }
}

export function end(peerId: string, fields: Partial<EndNotice> = {}): EndNotice {
  return { peerId, inc: 1, rev: 0, state: 'dead', by: 'someone', age: 0, ...fields }
}

export function endFact(peerId: string, fields: Partial<EndNotice> = {}): Fact {
  return { kind: 'end', end: end(peerId, fields) }
}

/**
 * One core under a clock that the test moves. It signs what it is asked to at once, and its neighbours answer its probes
 * at once, those in `silent` excepted.
 */
export class CoreHarness {
  readonly state: CoreState
  readonly silent = new Set<string>()
  now = 0
  readonly #rng: () => number
  #own: ActorRecord

  constructor(own: ActorRecord, limits: Partial<CoreLimits> = {}, options: Partial<CoreOptions> = {}, seed = 1) {
    this.#rng = seeded(seed)
    const seat = own.parent === undefined ? seatInMemory(own.peerId) : undefined
    this.state = createCore({ profile: profiles.loopback, limits, seat, ...options })
    this.#own = own
  }

  /** Starts the core; the effects of the start. */
  start(expectPeers = false, resumed = false): Effect[] {
    const own = { record: this.#own, signed: seal(this.#own) }
    return this.give({ type: 'start', own, expectPeers, resumed })
  }

  /** Gives an input; all effects, those of the signed record included. */
  give(input: Input): Effect[] {
    const effects = step(this.state, this.now, this.#rng, input)
    const signed = effects.flatMap((effect) => {
      if (effect.type !== 'sign') return []
      const { inc, rev, seq, status } = effect
      const seat = this.state.seat?.advert
      this.#own = { ...this.#own, inc, rev, seq, status, ...(seat && { seat }) }
      return this.give({ type: 'own', own: { record: this.#own, signed: seal(this.#own) } })
    })
    const answered = sent(effects, 'probe').flatMap(({ to, message: { seq, digest } }) =>
      this.silent.has(to) ? [] : this.hear(to, { type: 'ack', seq, digest }),
    )
    return [...effects, ...signed, ...answered]
  }

  hear(from: string, message: Message, via: 'stream' | 'gossip' = 'stream'): Effect[] {
    return this.give({ type: 'message', from, via, message })
  }

  /** Facts that come by gossip, unless told otherwise. */
  learn(facts: readonly Fact[], from = 'gossiper', via: 'stream' | 'gossip' = 'gossip'): Effect[] {
    return this.hear(from, { type: 'facts', facts, claim: null }, via)
  }

  /** Makes a root known and a neighbour. */
  meet(peerId: string, fields: Partial<ActorRecord> = {}): Effect[] {
    return [...this.learn([recordFact(peerId, fields)]), ...this.give({ type: 'connected', peerId })]
  }

  /** Lets time pass, firing the timers that run out; all effects. */
  pass(ms: number): Effect[] {
    const until = this.now + ms
    const effects: Effect[] = []
    for (;;) {
      const [next] = [...this.state.timers].filter(([, at]) => at <= until).sort(([, a], [, b]) => a - b)
      if (next === undefined) break
      this.now = Math.max(this.now, next[1])
      effects.push(...this.give({ type: 'timer', name: next[0] }))
    }
    this.now = until
    return effects
  }
}

/** The last page of what another registry has that differs. */
export function page(facts: readonly Fact[], digest: Digest, rest: Partial<State> = {}): State {
  const end = { more: false, answer: false, until: SPAN, differs: new Uint8Array(2).fill(0xff) }
  return { type: 'state', facts, claim: null, digest, ...end, ...rest }
}

/** The messages of a type that were sent, with their receivers. */
export function sent<Type extends Message['type']>(
  effects: readonly Effect[],
  type: Type,
): { to: string; message: MessageOf<Type> }[] {
  return effects.flatMap((effect) =>
    effect.type === 'send' && effect.message.type === type
      ? [{ to: effect.to, message: effect.message as MessageOf<Type> }]
      : [],
  )
}

type MessageOf<Type extends Message['type']> = Message extends infer One
  ? One extends { type: infer Name }
    ? Type extends Name
      ? One
      : never
    : never
  : never

/** The facts that were published. */
export function published(effects: readonly Effect[]): Fact[] {
  return effects.flatMap((effect) => (effect.type === 'publish' ? effect.message.facts : []))
}

/** The events that were emitted. */
export function events(effects: readonly Effect[]): Event[] {
  return effects.flatMap((effect) => (effect.type === 'emit' ? [effect.event] : []))
}

/** The peer ids that were to be dialled. */
export function dialled(effects: readonly Effect[]): string[] {
  return effects.flatMap((effect) => (effect.type === 'dial' ? [effect.peerId] : []))
}
