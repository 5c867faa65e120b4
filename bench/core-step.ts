import { step } from '../discovery/core/core.ts'
import type { Effect } from '../discovery/core/state/effect.ts'
import type { Fact, VerifiedRecord } from '../discovery/core/registry/fact.ts'
import type { Input, TimerName } from '../discovery/core/state/input.ts'
import { createCore } from '../discovery/core/state/state.ts'
import { profiles } from '../discovery/records/profile.ts'
import type { ActorRecord } from '../discovery/records/record.ts'

/** Roots of the mesh that the core knows; each has a child. */
const ROOTS = 1_000
/** Gossiped changes: actors start, end, update, are suspected and refute. */
const CHANGES_PER_SECOND = 20
/** Neighbours that probe this root, and how often each does in a second. */
const WATCHERS = 6
const PROBES_PER_SECOND = 2
/** Simulated milliseconds between two readings of CPU time. */
const STRETCH_MS = 1_000

/**
 * Returns the mean microseconds per step of the discovery core in a mesh of 1,000 roots. The inputs are a root's usual
 * probes, acks, timers and gossip. The driver's overhead is included.
 *
 * @param windowMs the CPU time to measure for
 */
export function coreStep(windowMs: number): number {
  const core = new CoreDriver()
  core.advance(10 * STRETCH_MS)
  const before = core.steps
  let spent = 0
  while (spent < windowMs) {
    core.prepare(STRETCH_MS)
    const start = cpuMs()
    core.advance(STRETCH_MS)
    spent += cpuMs() - start
  }
  return (1_000 * spent) / (core.steps - before)
}

/** This thread's CPU time, which excludes other load on the machine. */
function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

class CoreDriver {
  steps = 0
  readonly #state = createCore({ profile: profiles.loopback })
  readonly #timers = new Map<TimerName, number>()
  readonly #inputs: Input[] = []
  readonly #versions = new Map<string, number>()
  #gossip: Input[] = []
  #neighbours: string[] = []
  #seq = 0
  #random = 1
  #now = 0

  constructor() {
    this.#feed({ type: 'start', own: known(0, 0), expectPeers: false })
    const everybody: Fact[] = []
    for (let index = 1; index < 2 * ROOTS; index++) everybody.push({ kind: 'record', known: known(index, 0) })
    for (let from = 0; from < everybody.length; from += 500) {
      const facts = everybody.slice(from, from + 500)
      this.#feed({ type: 'message', from: idOf(1), via: 'gossip', message: { type: 'facts', facts, claim: null } })
    }
    this.#drain()
    this.#neighbours = [...this.#state.liveness.rings.neighbours(() => this.#state.registry.roots())]
    for (const peerId of this.#neighbours) this.#feed({ type: 'connected', peerId })
    this.#drain()
    this.prepare(STRETCH_MS)
  }

  /** Generates gossip in advance, outside the measurement. */
  prepare(ms: number): void {
    const count = (CHANGES_PER_SECOND * ms) / 1_000
    this.#gossip = Array.from({ length: count }, () => this.#change())
  }

  /** Advances simulated time. */
  advance(ms: number): void {
    const end = this.#now + ms
    const every = 1_000 / (WATCHERS * PROBES_PER_SECOND)
    let probeAt = this.#now + every
    const gossipEvery = 1_000 / CHANGES_PER_SECOND
    let gossipAt = this.#now + gossipEvery
    while (this.#now < end) {
      let next = Math.min(end, probeAt, gossipAt)
      for (const at of this.#timers.values()) next = Math.min(next, at)
      this.#now = Math.max(this.#now, next)
      for (const [name, at] of this.#timers) {
        if (at > this.#now) continue
        this.#timers.delete(name)
        this.#feed({ type: 'timer', name })
      }
      if (this.#now >= probeAt) {
        probeAt += every
        const from = this.#neighbours[this.#seq++ % WATCHERS]!
        const { digest } = this.#state.registry
        this.#feed({ type: 'message', from, via: 'stream', message: { type: 'probe', seq: this.#seq, digest } })
      }
      if (this.#now >= gossipAt) {
        gossipAt += gossipEvery
        const input = this.#gossip.pop()
        if (input !== undefined) this.#feed(input)
      }
      this.#drain()
    }
  }

  #change(): Input {
    const index = 1 + Math.floor(this.#next() * (2 * ROOTS - 1))
    const id = idOf(index)
    const version = (this.#versions.get(id) ?? 0) + 1
    this.#versions.set(id, version)
    const { record } = known(index, version - 1)
    const { peerId, inc, rev } = record
    const chance = this.#next()
    const facts: Fact[] = [{ kind: 'record', known: known(index, version) }]
    const by = idOf(2)
    if (chance < 0.3) facts.unshift({ kind: 'end', end: { peerId, inc, rev, state: 'dead', by, age: 0 } })
    else if (chance < 0.5) facts.unshift({ kind: 'suspect', accusation: { peerId, inc, rev, by, age: 0 } })
    const from = this.#neighbours[Math.floor(this.#next() * this.#neighbours.length)] ?? idOf(1)
    return { type: 'message', from, via: 'gossip', message: { type: 'facts', facts, claim: null } }
  }

  #feed(input: Input): void {
    this.steps++
    for (const effect of step(this.#state, this.#now, () => this.#next(), input)) this.#perform(effect)
  }

  #drain(): void {
    for (let input = this.#inputs.shift(); input !== undefined; input = this.#inputs.shift()) this.#feed(input)
  }

  #perform(effect: Effect): void {
    if (effect.type === 'setTimer') this.#timers.set(effect.name, effect.at)
    else if (effect.type === 'clearTimer') this.#timers.delete(effect.name)
    else if (effect.type === 'sign') {
      const { record, signed } = known(0, 0)
      const { inc, rev, seq, status } = effect
      this.#inputs.push({ type: 'own', own: { record: { ...record, inc, rev, seq, status }, signed } })
    } else if (effect.type === 'send' && effect.message.type === 'probe') {
      const { digest } = this.#state.registry
      const message = { type: 'ack', seq: effect.message.seq, digest } as const
      this.#inputs.push({ type: 'message', from: effect.to, via: 'stream', message })
    } else if (effect.type === 'send' && effect.message.type === 'beat') {
      this.#inputs.push({
        type: 'message',
        from: effect.to,
        via: 'stream',
        message: { ...effect.message, type: 'beaten' },
      })
    }
  }

  /** A seeded generator, so that every run has the same inputs. */
  #next(): number {
    this.#random = (Math.imul(this.#random, 1_664_525) + 1_013_904_223) >>> 0
    return this.#random / 2 ** 32
  }
}

/** A fake peer id of realistic length. */
function idOf(index: number): string {
  return `12D3KooW${String(index).padStart(44, 'x')}`
}

/** Even indexes are roots. Each is followed by its child. */
function known(index: number, version: number): VerifiedRecord {
  const peerId = idOf(index)
  const root = idOf(index - (index % 2))
  const record: ActorRecord = {
    mesh: 'bench',
    peerId,
    name: `actor-${index}`,
    ...(index % 2 === 0 ? {} : { parent: root }),
    root,
    inc: 1_700_000_000_000 + index,
    rev: version,
    seq: 0,
    addrs: [`/ip4/127.0.0.1/tcp/${10_000 + index}`],
    status: 'up',
    modules: ['bench'],
    meta: {},
  }
  return { record, signed: { bytes: new Uint8Array(300), signature: new Uint8Array(64).fill(index % 256) } }
}
