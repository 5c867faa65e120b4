import { mayVote } from '../../discovery/arbiter/arbiter-options.ts'
import * as discoveryCore from '../../discovery/core/core.ts'
import type { Effect } from '../../discovery/core/state/effect.ts'
import { isArbiter } from '../../discovery/core/election/election.ts'
import type { Input, PeerHint } from '../../discovery/core/state/input.ts'
import type { Message } from '../../discovery/core/state/messages.ts'
import { initialState } from '../../discovery/core/swim/pull.ts'
import { declareQuorum } from '../../discovery/core/state/quorum.ts'
import type { Quorum } from '../../discovery/core/state/quorum.ts'
import type { SeatOptions } from '../../discovery/core/state/seat-state.ts'
import * as discoveryState from '../../discovery/core/state/state.ts'
import { clockAfter } from '../../discovery/core/state/term-offset.ts'
import { profiles } from '../../discovery/records/profile.ts'
import type { Profile } from '../../discovery/records/profile.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { seedsAtStart } from '../../discovery/seeds/describe-seeds.ts'
import { addressOf, SimulatedActor } from './actor.ts'
import type { Birth, Link } from './actor.ts'
import { Connections } from './connections.ts'
import { Disks } from './disks.ts'
import { persisted, seatFromVotes } from './last-release.ts'
import type { OlderVotes, OlderWrite } from './last-release.ts'
import { allLaws } from './laws/all.ts'
import type { Law, World } from './laws/law.ts'
import { Network } from './network.ts'
import { Overlay } from './overlay.ts'
import { Places } from './places.ts'
import type { Place } from './places.ts'
import { Rendezvous } from './rendezvous.ts'
import { between, seeded } from './rng.ts'
import type { Rng } from './rng.ts'
import { SeedWatches } from './seed-watches.ts'
import { describeEffect, describeInput } from './show.ts'
import type { CoreUnderTest, RootStart, SimulationOptions } from './simulation-options.ts'
import { Stopped } from './stopped.ts'
import { hashText, Trace } from './trace.ts'
import { VirtualClock } from './virtual-clock.ts'
import { betweenReleases, bytesOf, CODEC, keyOf, overTheWire } from './wire.ts'

/** Any time will do for the boot of the first actor; a wall clock is never near 0. */
export const epoch = 1_700_000_000_000
/** How long an actor that has left waits for the arbiter to confirm the release of its claims. */
const confirmRelease = 1_000

/**
 * A mesh of cores in one process, with a virtual clock, a simulated network and one seed: FoundationDB's way of testing
 * (Zhou et al., SIGMOD 2021). What a shell does with libp2p is done here with a queue of events.
 */
export class Simulation implements World {
  readonly clock = new VirtualClock()
  readonly rng: Rng
  readonly profile: Profile
  readonly network: Network
  readonly quorum: Quorum | undefined
  readonly laws: readonly Law[]
  /** Like laws, they see every step. They can be added and removed during a run. */
  readonly watchers = new Set<Pick<Law, 'onStep' | 'onEnd'>>()
  readonly places: Places
  readonly disks: Disks
  readonly dnsCacheMs: number
  readonly trace: Trace
  /** Messages sent on streams so far. */
  messages = 0
  /** Arbiters that were elected so far. */
  elections = 0
  lives = 0
  /** Whether the bytes are counted that each actor sends. */
  countBytes: boolean
  readonly #options: SimulationOptions
  readonly #core: CoreUnderTest
  readonly #overlay: Overlay
  readonly #connections: Connections
  readonly #seedWatches: SeedWatches
  readonly #actors = new Map<string, SimulatedActor>()
  readonly #running = new Set<SimulatedActor>()
  /** By machine or, without the option `join`, one for all. */
  readonly #rendezvous = new Map<Place | undefined, Rendezvous>()
  /** The names of roots that no longer run the last release, and what that release has stored and sent. */
  readonly #upgraded = new Set<string>()
  readonly #olderVotes = new Map<string, OlderVotes>()
  readonly #olderMessages = new WeakSet<Message>()
  readonly #reigns = new WeakSet<object>()
  readonly #stopped: Stopped
  /** When somebody last went on, or lost power. */
  #troubleAt = 0

  constructor(options: SimulationOptions) {
    this.#options = options
    const { profile = 'loopback', seed } = options
    this.profile = typeof profile === 'string' ? profiles[profile] : profile
    this.quorum = options.quorum === undefined ? undefined : declareQuorum(options.quorum)
    this.rng = seeded(seed)
    this.countBytes = options.countBytes === true
    this.#stopped = new Stopped(this.clock, this.rng, () => {
      this.#troubleAt = this.now
    })
    this.places = new Places(this.rng, options)
    this.dnsCacheMs = options.dnsCacheMs ?? 0
    this.disks = new Disks(this.clock, this.rng, (actor, input) => this.give(actor, input))
    this.#core = options.core ?? { createCore: discoveryState.createCore, step: discoveryCore.step, isArbiter }
    this.network = new Network(this.clock, this.rng, options.network ?? this.profile.name, seed)
    this.trace = new Trace(options.keepTrace)
    this.laws = (options.laws ?? allLaws).flatMap((family) => family(this))
    this.#overlay = new Overlay(this.clock, this.rng, this.network, {
      keyOf,
      onSent: (from, message) => this.#count(from, message),
      onMessage: (to, from, message) =>
        this.give(to, { type: 'message', from: from.id, via: 'gossip', message: this.#arrived(message, to) }),
      whenAwake: (actor, run) => this.#stopped.whenAwake(actor, false, run),
    })
    this.#connections = new Connections(this.clock, this.rng, this.network, {
      latest: (peerId) => this.#actors.get(peerId),
      listenerOn: (place) => this.listenerOn(place),
      give: (actor, input) => this.give(actor, input),
      onLink: (link) => this.#onLink(link),
      onUnlink: (link) => this.#overlay.onClosed(link),
    })
    this.#seedWatches = new SeedWatches({
      clock: this.clock,
      rng: this.rng,
      places: this.places,
      connections: this.#connections,
      dnsCacheMs: this.dnsCacheMs,
      give: (actor, input) => this.give(actor, input),
      whenAwake: (actor, run) => this.#stopped.whenAwake(actor, true, run),
    })
  }

  get now(): number {
    return this.clock.now
  }

  get quietSince(): number {
    return this.network.calm && this.#stopped.size === 0 ? Math.max(this.#troubleAt, this.network.mendedAt) : Infinity
  }

  isArbiter(actor: SimulatedActor): boolean {
    return this.#coreOf(actor.isOlder).isArbiter(actor.core, actor.localTime(this.now))
  }

  /** All actors that run, in the order of their start. */
  running(): SimulatedActor[] {
    return [...this.#running]
  }

  get(id: string): SimulatedActor | undefined {
    const actor = this.#actors.get(id)
    return actor?.running === true ? actor : undefined
  }

  roots(): SimulatedActor[] {
    return this.running().filter(({ parent }) => parent === undefined)
  }

  rootsOn(place: Place): SimulatedActor[] {
    return this.roots().filter((root) => root.place === place)
  }

  /** The root that listens on a machine's well-known port. */
  listenerOn(place: Place): SimulatedActor | undefined {
    return this.#running.values().find(({ address }) => address === place.address)
  }

  /** The ids of roots that have ended and were not started again. */
  endedRoots(): SimulatedActor[] {
    return [...this.#actors.values()].filter(({ running, parent }) => !running && parent === undefined)
  }

  /** Starts a root. It hears of whoever runs and they hear of it, or it looks up its option `join`. */
  startRoot(id: string, start: RootStart = {}): SimulatedActor {
    const resumed = this.#actors.has(id)
    const actor = this.#beginRoot(id, start)
    const { place } = actor
    const rendezvous = this.#rendezvousOn(place)
    const hints = start.peers ?? rendezvous.hintsFor(id)
    const searches = actor.core.election.seeds === undefined && !actor.isOlder ? 0 : this.places.join.length
    const first = {
      type: 'start',
      own: firstRecord(actor),
      expectPeers: hints.length + searches > 0,
      searches,
      resumed,
      wallClock: clockAfter(place.keptOffset, actor.inc),
      keptOffset: place.keptOffset,
      mayHaveRival: searches > 0 || place.isInvited || place.hasMet,
      ...(actor.isOlder && { votes: this.#olderVotes.get(actor.name) }),
    } as const
    this.give(actor, first)
    this.give(actor, { type: 'peers', peers: hints })
    if (searches > 0) this.#seedWatches.start(actor)
    if (start.peers === undefined && !rendezvous.isShared) this.#watchSeeds(actor)
    this.#announce(actor)
    return actor
  }

  /** Starts a child; it dials its parent. */
  startChild(id: string, parent: SimulatedActor): SimulatedActor {
    const actor = this.#beginChild(id, parent)
    const answer = this.#options.warm === true ? initialState(parent.core, parent.localTime(this.now)) : undefined
    this.give(actor, { type: 'start', own: firstRecord(actor), answer: answer && this.#arrived(answer, actor) })
    this.give(actor, { type: 'peers', peers: [{ peerId: parent.id, addrs: [parent.address], eager: true }] })
    return actor
  }

  /** Kills an actor and, a little later, whoever stands below it; `silently` with its whole machine. */
  crash(actor: SimulatedActor, silently = false): void {
    if (!actor.running) return
    if (silently) return this.#cutPower(actor.place)
    this.#end(actor, 'crash', false)
    for (const child of this.running())
      if (child.parent === actor.id) this.clock.after(between(this.rng, 1, 200), () => this.crash(child))
    const parent = actor.parent === undefined ? undefined : this.get(actor.parent)
    if (parent === undefined) return
    this.clock.after(between(this.rng, 1, 20), () => this.give(parent, { type: 'childExited', peerId: actor.id }))
  }

  /** Deletes a pod. The name lists it until its last root has ended, which the caller sees to. */
  deletePod(place: Place): void {
    place.isDeleted = true
    this.#removeIfDeleted(place)
  }

  /** Stops an actor's process for some time, as SIGSTOP does: its connections stay, and everything waits. */
  pause(actor: SimulatedActor, ms: number): void {
    if (!actor.running) return
    this.#note(actor, 'pause', [])
    this.#stopped.stop(actor, ms)
  }

  /** Lets a stopped process go on. */
  resume(actor: SimulatedActor): void {
    this.#stopped.goOn(actor)
  }

  /** Closes the connection between two living actors; both ends notice some time. */
  breakLink(link: Link): void {
    this.#connections.break(link)
  }

  /** Something was mended: ends that were not heard of are, if they can be. */
  spreadNews(): void {
    this.#connections.spreadNews()
  }

  /** Gives a core an input, when its process runs, and carries out its effects. */
  give(actor: SimulatedActor, input: Input): void {
    this.#stopped.whenAwake(actor, input.type === 'timer', () => this.#step(actor, input))
  }

  #step(actor: SimulatedActor, input: Input): void {
    // a shell tells of the end of the last connection only, and there may be a newer one by now
    if (input.type === 'disconnected' && actor.links.has(input.peerId)) return
    const { now } = this
    const local = actor.localTime(now)
    const effects = this.#coreOf(actor.isOlder).step(actor.core, local, this.rng, input)
    this.#note(actor, input, effects)
    const { leadership: reign } = actor.core.election
    if (reign !== undefined && !this.#reigns.has(reign)) {
      this.#reigns.add(reign)
      this.elections++
    }
    const taken = { actor, input, effects, now, local }
    for (const law of this.laws) law.onStep?.(taken)
    for (const watcher of this.watchers) watcher.onStep?.(taken)
    for (const effect of effects) this.#perform(actor, effect)
    if (effects.some(isNewsOfRoot)) this.#seedWatches.tell(actor)
  }

  #perform(actor: SimulatedActor, effect: Effect): void {
    if (actor.isOlder && 'message' in effect) this.#olderMessages.add(effect.message)
    switch (effect.type) {
      case 'send':
        this.#send(actor, effect.to, effect.message)
        return
      case 'publish':
        this.#overlay.publish(actor, effect.message)
        return
      case 'dial':
        this.#connections.dial(actor, effect.peerId, effect.addrs, effect.within / actor.place.rate)
        return
      case 'setTimer': {
        const { name, at } = effect
        actor.timers.set(name, at)
        this.clock.at(actor.virtualTime(at), () => {
          if (actor.timers.get(name) !== at) return
          this.#stopped.whenAwake(actor, true, () => {
            if (actor.timers.get(name) !== at) return
            actor.timers.delete(name)
            this.#step(actor, { type: 'timer', name })
          })
        })
        return
      }
      case 'clearTimer':
        actor.timers.delete(effect.name)
        return
      case 'sign': {
        const { inc, rev, seq, status } = effect
        const own = actor.sign({ inc, rev, seq, status })
        this.clock.after(between(this.rng, 0, 2), () => this.give(actor, { type: 'own', own }))
        return
      }
      case 'persist':
        if (actor.isOlder) this.#writeOlderVotes(actor, effect as unknown as OlderWrite)
        else this.disks.write(actor, effect.stored)
        return
      case 'takeSeat':
        this.disks.take(actor, effect.from)
        return
      case 'drop':
        this.#connections.hangUp(actor, effect.peerId)
        return
      case 'emit':
        this.#onEvent(actor, effect.event)
    }
  }

  #writeOlderVotes(actor: SimulatedActor, write: OlderWrite): void {
    this.#olderVotes.set(actor.name, write.votes)
    this.clock.after(between(this.rng, 0.1, 8), () => this.give(actor, persisted(write)))
  }

  #rendezvousOn(place: Place): Rendezvous {
    const isLocal = this.places.join.length > 0 || this.places.joining === 'machine'
    const make = (): Rendezvous => new Rendezvous(this.rng, isLocal ? undefined : this.#options.seeds)
    return this.#rendezvous.getOrInsertComputed(isLocal ? place : undefined, make)
  }

  /** Shows a root in the rendezvous, where the others see it. */
  #announce(actor: SimulatedActor): void {
    const hint: PeerHint = { peerId: actor.id, addrs: [actor.address] }
    const rendezvous = this.#rendezvousOn(actor.place)
    rendezvous.enter(hint)
    if (!rendezvous.isShared) return
    for (const other of this.roots()) {
      if (other === actor || this.#rendezvousOn(other.place) !== rendezvous) continue
      this.clock.after(between(this.rng, 1, 30), () => this.give(other, { type: 'peers', peers: [hint] }))
    }
  }

  /** Takes an entry out of the rendezvous; a live program that is wronged by this announces itself again. */
  #forget(rendezvous: Rendezvous, peerId: string): void {
    const wronged = this.get(peerId)
    if (!rendezvous.forget(peerId, wronged !== undefined) || wronged === undefined) return
    this.clock.after(between(this.rng, 1, 50), () =>
      this.#stopped.whenAwake(wronged, false, () => {
        if (!wronged.core.leaving) this.#announce(wronged)
      }),
    )
  }

  #onEvent(actor: SimulatedActor, event: Extract<Effect, { type: 'emit' }>['event']): void {
    const { place, core } = actor
    if (event.type === 'left') this.#exitOnceReleased(actor, this.now + confirmRelease)
    else if (event.type === 'arbiter') place.keptOffset = Math.max(place.keptOffset, core.election.offset)
    else if (event.type === 'seedLost' && event.outcome === 'refused')
      this.#forget(this.#rendezvousOn(place), event.peerId)
    else if (event.type === 'down' && event.why === 'dead') {
      // a shell reads the rendezvous, which removes only the entries of processes that are gone
      if (this.get(event.record.peerId) === undefined) this.#rendezvousOn(place).leave(event.record.peerId)
      this.#confirmExit(actor, event.record)
    }
  }

  #exitOnceReleased(actor: SimulatedActor, deadline: number): void {
    this.clock.after(5, () => {
      const { claims, links } = actor.core
      const isPending = claims.ackedRound < claims.round && links.size > 0
      if (isPending && this.now < deadline) this.#exitOnceReleased(actor, deadline)
      else this.crash(actor)
    })
  }

  /**
   * The seeds change as the addresses of a DNS name do. A shell looks such a name up for as long as it runs, and dials the
   * roots that it lacks. Otherwise roots that have begun with different seeds might never meet.
   */
  #watchSeeds(actor: SimulatedActor): void {
    this.clock.after(actor.core.profile.lostRetry, () => {
      if (!actor.running) return
      const peers = this.#rendezvousOn(actor.place)
        .seeds()
        .filter(({ peerId }) => !actor.core.registry.hasRoot(peerId))
      if (peers.length > 0) this.give(actor, { type: 'peers', peers })
      this.#watchSeeds(actor)
    })
  }

  /** The operating system tells whether a process of its machine has exited. */
  #confirmExit(actor: SimulatedActor, { peerId, inc, parent }: ActorRecord): void {
    if (parent !== undefined || actor.parent !== undefined) return
    const root = this.#actors.get(peerId)
    if (root?.inc !== inc || root.running || root.place !== actor.place || root.diedAt < actor.bornAt) return
    this.clock.after(1, () => this.give(actor, { type: 'rootExited', peerId, inc }))
  }

  #send(actor: SimulatedActor, to: string, message: Message): void {
    const link = actor.links.get(to)
    if (link === undefined) return
    this.#count(actor, message)
    const target = link.a === actor ? link.b : link.a
    this.network.carry(link, actor, () =>
      this.give(target, { type: 'message', from: actor.id, via: 'stream', message: this.#arrived(message, target) }),
    )
  }

  #arrived<M extends Message>(message: M, at: SimulatedActor): M {
    const { older } = this.#options
    if (older !== undefined)
      return betweenReleases(message, this.#olderMessages.has(message) ? older : CODEC, at.isOlder ? older : CODEC)
    return this.#options.wire === false ? message : overTheWire(message)
  }

  #count(actor: SimulatedActor, message: Message): void {
    this.messages++
    if (this.countBytes) actor.bytes += bytesOf(message)
  }

  /** Two roots tell each other what they subscribe to, and hear gossip from then on. */
  #onLink(link: Link): void {
    if (link.a.parent !== undefined || link.b.parent !== undefined) return
    const exchange = this.rng() < 0.7 ? between(this.rng, 1, 5) : between(this.rng, 5, 200)
    this.clock.after(4 * link.distance + exchange, () => {
      if (!link.up) return
      this.#overlay.onSubscribed(link)
      this.give(link.a, { type: 'subscribed', peerId: link.b.id })
      this.give(link.b, { type: 'subscribed', peerId: link.a.id })
    })
  }

  #beginRoot(id: string, start: RootStart): SimulatedActor {
    const name = start.name ?? this.#actors.get(id)?.name ?? `name of ${id}`
    const isRelayed = this.#options.isRelayed?.(name) === true
    const place = start.place ?? this.#actors.get(id)?.place ?? this.places.get(id, this.now, !isRelayed)
    if (start.isUpgraded === true) this.#upgraded.add(name)
    const isOlder = this.#options.older !== undefined && !this.#upgraded.has(name)
    const takesPort = this.listenerOn(place) === undefined && (place.isNamed || !isRelayed)
    const address = takesPort ? place.address : `${addressOf(id, this.lives)}${isRelayed ? '/p2p-circuit' : ''}`
    const { join } = this.places
    // A further program of a machine that is in the mesh may do without the option.
    const isPlain =
      place.isNamed && !takesPort && this.disks.read(place)?.roll?.isNamed === true && (hashText(name) & 64) === 0
    const core = this.#coreOf(isOlder).createCore({
      profile: start.profile === undefined ? this.#profileOf(name) : profiles[start.profile],
      quorum: this.quorum,
      seat: isOlder ? undefined : this.#openSeat(id, name, place),
      seeds: join.length === 0 || isPlain ? undefined : seedsAtStart({ hints: [], places: join }),
      isInvited: place.isInvited,
      hasMet: place.hasMet,
      resetAfterMs: this.#options.resetAfterMs,
    })
    return this.#begin({ id, name, place, address, core, isOlder })
  }

  #openSeat(id: string, name: string, place: Place): SeatOptions | undefined {
    const holder = { id, index: this.lives }
    if (this.quorum === undefined) return this.disks.open(place, holder)
    if (!mayVote(this.#options.quorum, name)) return undefined
    const votes = this.#olderVotes.get(name)
    return this.disks.open(name, holder, votes && seatFromVotes(votes, name, this.quorum))
  }

  #beginChild(id: string, parent: SimulatedActor): SimulatedActor {
    const { place, isOlder } = parent
    const name = `name of ${id}`
    const address = `${addressOf(id, this.lives)}${this.#options.isRelayed?.(name) === true ? '/p2p-circuit' : ''}`
    const core = this.#coreOf(isOlder).createCore({ profile: parent.core.profile, quorum: this.quorum })
    return this.#begin({ id, name, place, address, core, isOlder }, parent)
  }

  #begin(birth: Omit<Birth, 'inc' | 'index' | 'bornAt'>, parent?: SimulatedActor): SimulatedActor {
    const { id, place } = birth
    place.up = true
    const wall = epoch + Math.floor(this.now * place.rate + place.offset)
    const actor = new SimulatedActor({
      ...birth,
      inc: Math.max((this.#actors.get(id)?.inc ?? 0) + 1, wall, parent?.inc ?? 0),
      index: this.lives++,
      bornAt: this.now,
      above: parent === undefined ? undefined : { parent: parent.id, root: parent.root },
    })
    this.#actors.delete(id)
    this.#actors.set(id, actor)
    this.#running.add(actor)
    this.spreadNews()
    return actor
  }

  #coreOf(isOlder: boolean): CoreUnderTest {
    return (isOlder ? this.#options.older : undefined) ?? this.#core
  }

  #profileOf(name: string): Profile {
    if (this.#options.mixed !== true) return this.profile
    const all = Object.values(profiles)
    return all[(hashText(name) >>> 0) % all.length] ?? this.profile
  }

  #cutPower(place: Place): void {
    place.up = false
    this.#troubleAt = this.now
    for (const actor of this.running()) if (actor.place === place) this.#end(actor, 'power lost', true)
    this.disks.onPowerLoss(place)
  }

  /** Nothing answers at the address of a pod that is gone. */
  #removeIfDeleted(place: Place): void {
    if (!place.isDeleted || place.goneAt < Infinity || this.running().some((actor) => actor.place === place)) return
    place.goneAt = this.now
    place.up = false
    this.disks.wipe(place)
  }

  #end(actor: SimulatedActor, how: string, silently: boolean): void {
    actor.running = false
    actor.diedAt = this.now
    this.#stopped.onEnd(actor)
    this.#running.delete(actor)
    if (actor.core.leaving) this.#rendezvousOn(actor.place).leave(actor.id)
    this.#note(actor, how, [])
    for (const law of this.laws) law.onEnd?.(actor)
    for (const watcher of this.watchers) watcher.onEnd?.(actor)
    // A container that starts again cannot see the processes of the last.
    const isContainer = this.places.joining === 'dns' && this.rootsOn(actor.place).length === 0
    this.disks.onEnd(actor, !silently && (actor.core.leaving || !isContainer))
    this.#connections.closeAll(actor, silently)
    this.#removeIfDeleted(actor.place)
  }

  #note(actor: SimulatedActor, what: Input | string, effects: readonly Effect[]): void {
    if (this.#options.traced === false) return
    const texts = [actor.id, typeof what === 'string' ? what : what.type]
    for (const effect of effects) texts.push(effect.type === 'send' ? effect.message.type : effect.type)
    this.trace.add(this.now, texts, () => {
      const input = typeof what === 'string' ? what : describeInput(what)
      return `${actor.id} ${input} -> ${effects.map(describeEffect).join(' ')}`
    })
  }
}

function isNewsOfRoot(effect: Effect): boolean {
  if (effect.type !== 'emit') return false
  const { event } = effect
  return (event.type === 'up' || event.type === 'updated') && event.record.parent === undefined
}

function firstRecord(actor: SimulatedActor): ReturnType<SimulatedActor['sign']> {
  return actor.sign({ inc: actor.inc, rev: 0, seq: 0, status: 'up' })
}
