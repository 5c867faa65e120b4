import { isRelayed } from '../../node/network/connections/multiaddrs.ts'
import type { Ring } from '../../node/async/ring.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { describeError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import { targetOf } from '../records/actor-info.ts'
import { type InitialSync, readInitialSync, encodeInitialSync } from './initial-sync.ts'
import { EventHandlers } from './event-handlers.ts'
import { CoreLoop, type OutwardEffect } from './core-loop.ts'
import { RETIRE_LEASES } from '../core/election/retire.ts'
import { hasSparseGossip, skipsTestDials } from '../core/state/economies.ts'
import type { Event } from '../core/state/effect.ts'
import type { DialOutcome, Input, PeerHint } from '../core/state/input.ts'
import { encodeMessage } from '../core/state/messages.ts'
import { declareQuorum } from '../core/state/quorum.ts'
import { createCore, type CoreState } from '../core/state/state.ts'
import { clockAfter } from '../core/state/term-offset.ts'
import { repeatsDeaths } from '../core/swim/verdict.ts'
import { isOtherMember, isSecretRefused, outcomeOf } from './dial-outcome.ts'
import {
  type ClaimedWork,
  type Directory,
  type Discovery,
  type DiscoveryOptions,
  makeCurrent,
  type Observation,
} from './discovery.ts'
import { Floor } from './floor.ts'
import { followLiveness, onAbsenceTimeout } from './follow-liveness.ts'
import { FOREIGN_PEER, isForeignPeer } from './foreign-peer.ts'
import { Inbox, type Refusals } from './inbox.ts'
import { isRemote } from './is-remote.ts'
import { MeshGossip } from './mesh-gossip.ts'
import { GossipNeighbours, Neighbours } from './neighbours.ts'
import type { OwnMetadata } from './own-metadata.ts'
import { OwnRecord } from './own-record.ts'
import type { Adverts } from '../records/adverts.ts'
import { openRecord, type SignedRecord } from '../records/record.ts'
import type { LeadershipSnapshot } from './snapshot.ts'
import type { Rendezvous } from '../rendezvous/rendezvous.ts'
import { SeatKeeper } from './seat-keeper.ts'
import { SuspectInput } from './suspect-input.ts'
import { newTraffic } from './traffic.ts'
import { LocalRoots } from './local-roots.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { type MeshTimer, startMeshInterval, startMeshTimer } from '../../node/scopes/mesh-clock.ts'

/** Starts discovery for the actor of this process and makes it the current one. */
export async function startDiscovery(options: DiscoveryOptions): Promise<Discovery> {
  const shell = new Shell(options)
  options.onCreated?.(shell)
  try {
    await shell.start()
  } catch (error) {
    await shell.close()
    throw error
  }
  return shell
}

/** For this long after an address change, each new link makes the actor republish its record. @limit Internal */
const RETELL_MS = 60_000

/** How long a root that was given no address waits for remembered roots, or for multicast DNS. @limit Internal */
const BRIEF_JOIN_WAIT_MS = 1_000

/** Performs the core's effects with libp2p, files and the rendezvous, and feeds the results back. */
class Shell implements Discovery {
  readonly self: Target
  readonly rpc: Rpc
  readonly scope: CancelScope
  readonly life = new CancelScope()
  readonly draining = new AbortController()
  readonly finishing = new AbortController()
  readonly mesh: string
  readonly root: string
  readonly inc: number
  readonly state: CoreState
  directory: Directory
  readonly metadata: OwnMetadata
  readonly traffic = newTraffic()
  readonly claimedWork = new Set<ClaimedWork>()
  readonly #options: DiscoveryOptions
  readonly #core: CoreLoop
  readonly #handlers: EventHandlers
  readonly #neighbours: Neighbours
  /** Roots only. */
  readonly #gossip: MeshGossip | undefined
  /** Roots only. */
  readonly #gossipNeighbours: GossipNeighbours | undefined
  readonly #suspects: SuspectInput
  readonly #floor: Floor
  readonly #seat: SeatKeeper
  readonly #record: OwnRecord
  readonly #listeners = new Set<(event: Observation) => void>()
  readonly #log = areaLog('discovery')
  readonly #inbox: Inbox
  readonly #localRoots = new LocalRoots((peerId) => this.state.registry.get(peerId) !== undefined)
  readonly #unregister: () => void
  /** The `join` seeds that were reported as not being greenroom. */
  readonly #foreignSeeds = new Set<string>()
  #closed = false
  #unwatch: (() => void) | undefined
  #rejoin: MeshTimer | undefined
  /** On the clock of the core. */
  #republishUntil = -Infinity
  #republishTimer: MeshTimer | undefined

  constructor(options: DiscoveryOptions) {
    this.#options = options
    this.self = options.self
    this.rpc = options.rpc
    this.scope = options.scope
    this.mesh = options.mesh
    this.root = options.root
    this.inc = Math.max(Date.now(), options.parentInc ?? 0)
    const { profile, quorum, election } = options
    this.#seat = new SeatKeeper(election?.seat, options.self, (input) => this.#core.feed(input))
    this.state = createCore({
      ...election,
      profile,
      quorum: quorum === undefined ? undefined : declareQuorum(quorum),
      seat: this.#seat.options,
    })
    this.directory = this.state.registry
    const onTimer = followLiveness(options.network.liveness, this, () => this.#core.overdueMs())
    this.#core = new CoreLoop(this.state, (effect) => this.#perform(effect), onTimer)
    this.#handlers = new EventHandlers(this.state, options)
    this.#suspects = new SuspectInput(options.network, this.state.liveness, (peerId) =>
      this.#core.feed({ type: 'received', peerId }),
    )
    this.#floor = new Floor(this, options.network, (record) => this.#core.feed({ type: 'tooOld', record }))
    this.metadata = options.metadata
    this.#record = new OwnRecord(options, this.state.seat, () => this.#core.feed({ type: 'changed' }))
    this.#inbox = new Inbox({
      self: options.self.id,
      // Skip signature checks on records from the parent: it has verified them, and a child must trust it anyway.
      open: (signed, from) =>
        openRecord(
          signed,
          options.mesh,
          from === options.parent?.id ? () => signed : (peerId) => this.state.registry.stored(peerId)?.signed,
        ),
      isRepeat: (message) => repeatsDeaths(this.state, message),
      onMessage: (from, via, message) => {
        this.#core.feed({ type: 'message', from, via, message })
        this.#gossipNeighbours?.check(from)
      },
      onViolation: (peerId, error) => options.rpc.reportViolation(peerId, error),
    })
    const { gossip } = options.network
    if (gossip !== undefined) {
      this.#gossip = new MeshGossip(gossip, options.mesh, this.#inbox, this.traffic, (peerId) =>
        this.#core.feed({ type: 'subscribed', peerId }),
      )
      this.#gossipNeighbours = new GossipNeighbours(options.network, this.state.registry)
    }
    this.#neighbours = new Neighbours(
      options.network,
      this.traffic,
      {
        onEarly: (peerId) => options.rpc.preopenLane(peerId),
        onStream: (peerId) => {
          if (isRemote(options.network, peerId)) this.#core.feed({ type: 'movedRemote', peerId })
          this.#gossipNeighbours?.expect(peerId)
        },
        onConnected: (peerId) => {
          this.#core.feed({ type: 'connected', peerId, isRemote: isRemote(options.network, peerId) })
          this.#gossipNeighbours?.expect(peerId)
          if (this.now() < this.#republishUntil) this.#republish()
          this.report({ type: 'linkUp', peerId })
        },
        onDisconnected: (peerId) => {
          this.#gossipNeighbours?.forget(peerId)
          this.#core.feed({ type: 'disconnected', peerId })
          this.report({ type: 'linkDown', peerId })
        },
        onMessage: (peerId, message, bytes) => void this.#inbox.receive(peerId, 'stream', message, bytes),
        onViolation: (peerId, error) => options.rpc.reportViolation(peerId, error),
      },
      options.early,
    )
    options.rpc.serveRelays((peerId) => {
      const record = this.state.registry.get(peerId)
      return record?.root === this.self.id ? targetOf(record) : undefined
    })
    options.rpc.protectProbes(({ remotePeer, remoteAddr }) => {
      const { registry, profile } = this.state
      const areRoots = options.parent === undefined && registry.hasRoot(String(remotePeer))
      // A relayed connection may run inside one between two roots.
      return areRoots || isRelayed(String(remoteAddr)) ? profile.suspicion.min : Infinity
    })
    options.rpc.nameCallers((peerId) => this.state.registry.get(peerId)?.name)
    options.rpc.onViolation((peerId, error) => this.report({ type: 'breach', peerId, why: error.message }))
    this.#unregister = makeCurrent(this)
  }

  async start(): Promise<void> {
    const { network, parent, rendezvous, identity, answer, mesh, profile, join = [], searches = 0 } = this.#options
    network.follow(
      (peerId) => this.state.registry.get(peerId)?.addrs,
      (peerId, giveUp) => onAbsenceTimeout(this, peerId, profile.dialTimeout, giveUp),
      (peerId, addresses) =>
        this.#localRoots.dialable(peerId, addresses, this.state.registry.get(peerId)?.root, this.root),
    )
    network.idle.start({
      idleMs: profile.linger,
      keeps: (peerId) => network.liveness.isWatched(peerId) || this.state.registry.get(peerId)?.root === this.root,
      mayRelay: () => skipsTestDials(this.state),
    })
    network.expiredSecrets.follow((peerId) => this.state.registry.get(peerId) !== undefined)
    this.#gossip?.subscribe()
    await this.#neighbours.listen()
    const peers = await this.#findSeeds(parent, rendezvous)
    const own = this.#record.sign({ inc: this.inc, rev: 0, seq: 0 }, 'up')
    this.#core.begin({
      type: 'start',
      own,
      expectPeers: peers.length + searches > 0,
      searches,
      joinWait: this.#waitsBriefly() ? BRIEF_JOIN_WAIT_MS : undefined,
      resumed: identity.resumed,
      wallClock: clockAfter(this.#options.keptOffset ?? 0, Date.now()),
      keptOffset: this.#options.keptOffset,
      mayHaveRival: this.#options.mayHaveRival,
      answer: answer && readInitialSync(answer, mesh, profile.batch),
    })
    this.#core.feed({ type: 'peers', peers })
    this.#unwatch = rendezvous?.watch((entries) => {
      this.#localRoots.update(entries)
      const others = entries.filter((entry) => entry.peerId !== network.peerId)
      this.#core.feed({ type: 'peers', peers: others.map(({ peerId, addrs }) => ({ peerId, addrs })) })
    })
    // Seeds may have been unreachable at start-up. The core ignores seeds that it already knows.
    if (join.length > 0)
      this.#rejoin = startMeshInterval(profile.lostRetry, () => this.#core.feed({ type: 'peers', peers: join }))
  }

  get refusals(): Refusals {
    return this.#inbox.refusals
  }

  get arbiterChanges(): Ring<LeadershipSnapshot> {
    return this.#handlers.arbiterChanges
  }

  now(): number {
    return this.#core.now()
  }

  async joined(): Promise<void> {
    await this.#floor.requireOnJoin(this.#handlers.joined())
  }

  onEvent(listener: (event: Observation) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  hasRoute(peerId: string): boolean {
    return this.#options.network.hasRoute(peerId)
  }

  whyNoRoute(peerId: string): string | undefined {
    return this.#options.network.routes.whyNone(peerId)
  }

  lookupFailed(peerId: string): void {
    this.#core.feed({ type: 'lookupFailed', peerId })
  }

  setPaused(peerIds: readonly string[]): void {
    this.#core.feed({ type: 'paused', peerIds })
  }

  ban(peerIds: readonly string[]): void {
    const banned = new Set(peerIds)
    // Collect descendants before the ban hides their records.
    const below = [...this.state.registry.actors()].filter(({ root }) => banned.has(root)).map(({ peerId }) => peerId)
    this.#core.feed({ type: 'banned', peerIds })
    this.#options.network.ban(new Set([...peerIds, ...below].filter((peerId) => peerId !== this.self.id)))
  }

  report(event: Observation): void {
    for (const listener of this.#listeners) listener(event)
  }

  hint(peers: readonly PeerHint[]): void {
    this.#core.feed({ type: 'peers', peers })
  }

  noteSeed(seed: string, isMissing: boolean): void {
    if (this.state.missingSeeds.has(seed) !== isMissing) this.#core.feed({ type: 'seedMissing', seed, isMissing })
  }

  async moved(addresses: readonly string[]): Promise<void> {
    if (this.#closed || !this.#record.move(addresses)) return
    this.#republishUntil = this.now() + RETELL_MS
    const { id, name } = this.self
    await this.#options.rendezvous?.announce({ peerId: id, addrs: addresses, name })
  }

  secretChanged(): void {
    this.#core.feed({ type: 'changed' })
  }

  advertise(changed: Partial<Adverts>): void {
    this.#record.advertise(changed)
    // The record of an actor that has left is final.
    if (this.state.own?.record.status !== 'left') this.#core.feed({ type: 'changed' })
  }

  async learn(from: string, { bytes, signature }: SignedRecord): Promise<boolean> {
    const message = { type: 'facts', facts: [['record', bytes, signature]], claim: null }
    return (await this.#inbox.receive(from, 'gossip', message, bytes.length)) === 'taken'
  }

  initialSync(): InitialSync | undefined {
    return encodeInitialSync(this.state, this.now())
  }

  async whenRegistered(peerId: string, groups: readonly string[] = []): Promise<void> {
    const isKnown = (): boolean => {
      const record = this.state.registry.stored(peerId)?.record
      return record !== undefined && groups.every((group) => record.meta.groups?.includes(group))
    }
    if (isKnown()) return
    const heard = Promise.withResolvers<void>()
    const unlisten = this.onEvent(() => {
      if (isKnown()) heard.resolve()
    })
    await waitAtMost(this.#options.profile.joinRetry, heard.promise)
    unlisten()
  }

  childEnded(peerId: string): void {
    this.#core.feed({ type: 'childExited', peerId })
  }

  rootEnded(peerId: string, inc: number): void {
    this.#core.feed({ type: 'rootExited', peerId, inc })
  }

  claim(id: number, name: string, replicas?: number): void {
    this.#core.feed({ type: 'claim', id, name, replicas })
  }

  unclaim(id: number): void {
    this.#core.feed({ type: 'unclaim', ids: [id] })
  }

  async releaseClaims(waitMs: number): Promise<void> {
    const { claims, registry, links } = this.state
    this.#unclaimIdle()
    // The arbiter may be handing over, and this actor must then tell the next one.
    const isPending = (): boolean => claims.ackedRound < claims.round && registry.rootCount > 0 && links.size > 0
    const giveUpAt = performance.now() + waitMs
    await pollUntil(() => !isPending() || performance.now() >= giveUpAt)
  }

  feed(input: Input): void {
    this.#core.feed(input)
  }

  leave(): void {
    this.#core.feed({ type: 'leave' })
  }

  async untilLeft(waitMs: number): Promise<void> {
    // The core has the same bound, but a test may have stopped its clock.
    const limitMs = Math.min(waitMs, RETIRE_LEASES * this.state.profile.lease)
    if (!this.state.leaving) await waitAtMost(limitMs, this.#handlers.left)
    this.#core.feed({ type: 'leave', isUrgent: true })
  }

  async close(): Promise<void> {
    if (this.#closed) return
    if (this.#core.started) this.#unclaimIdle()
    this.#closed = true
    this.life.cancel(this.scope.reason ?? `${this.self.name} has ended`)
    this.#unwatch?.()
    stopTimer(this.#rejoin)
    stopTimer(this.#republishTimer)
    this.#localRoots.close()
    this.#core.close()
    this.#neighbours.close()
    this.#inbox.close()
    this.#gossip?.close()
    this.#unregister()
    await this.#options.rendezvous?.close()
    await this.#seat.close()
  }

  #unclaimIdle(): void {
    const working = new Set(this.claimedWork.values().map(({ id }) => id))
    this.#core.feed({ type: 'unclaim', ids: [...this.state.claims.own.keys()].filter((id) => !working.has(id)) })
  }

  /** Announces before reading, so that of two programs that start together at least one sees the other. */
  async #findSeeds(parent: Target | undefined, rendezvous: Rendezvous | undefined): Promise<PeerHint[]> {
    if (parent !== undefined) return [{ peerId: parent.id, addrs: parent.addresses, eager: true }]
    const { join = [], remembered = [] } = this.#options
    if (rendezvous === undefined) return [...join]
    const { id, addresses, name } = this.self
    await rendezvous.announce({ peerId: id, addrs: addresses, name })
    const entries = await rendezvous.entries()
    this.#localRoots.update(entries)
    const seeds = [...entries.map(({ peerId, addrs }) => ({ peerId, addrs })), ...join]
    const further = remembered.filter(({ peerId }) => !seeds.some((seed) => seed.peerId === peerId))
    return [...seeds, ...further].filter(({ peerId }) => peerId !== id)
  }

  #waitsBriefly(): boolean {
    const { waitsBriefly = false, rendezvous } = this.#options
    return waitsBriefly && (rendezvous?.known ?? []).every(({ peerId }) => peerId === this.self.id)
  }

  /** An actor has no links right after an address change. Republishing makes peers drop their stale connections. */
  #republish(): void {
    this.#republishTimer ??= startMeshTimer(this.#options.profile.batch, () => {
      this.#republishTimer = undefined
      this.#core.feed({ type: 'changed' })
    })
  }

  #perform(effect: OutwardEffect): void {
    switch (effect.type) {
      case 'send':
        this.#neighbours.send(effect.to, encodeMessage(effect.message))
        return
      case 'publish':
        this.#gossip?.publish(effect.message)
        return
      case 'drop':
        this.#neighbours.drop(effect.peerId)
        if (effect.unresponsive) this.#handlers.abortIfUnresponsive(effect.peerId)
        return
      case 'dial':
        void this.dial(effect.peerId, effect.addrs, effect.within)
        return
      case 'sign':
        this.#core.feed({ type: 'own', own: this.#record.sign(effect, effect.status) })
        return
      case 'persist':
        void this.#seat.write(effect.stored, this.state.profile.lease)
        return
      case 'takeSeat':
        void this.#seat.take(effect.from)
        return
      case 'emit':
        this.#onCoreEvent(effect.event)
    }
  }

  #onCoreEvent(event: Event): void {
    if (event.type === 'up' || event.type === 'updated') this.#floor.checkIfConnected(event.record.peerId)
    if (event.type === 'suspected') this.#suspects.watch(event.peerId)
    if (event.type === 'down' && event.why === 'dead')
      this.#localRoots.confirmExit(event.record, () => this.rootEnded(event.record.peerId, event.record.inc))
    if ((event.type === 'up' || event.type === 'down') && event.record.parent === undefined)
      this.#gossip?.setSparse(hasSparseGossip(this.state))
    this.#handlers.handle(event)
    this.report(event)
  }

  async dial(peerId: string, addrs: readonly string[], within: number): Promise<void> {
    let outcome: DialOutcome = 'reached'
    this.#noteAnswer(peerId)
    try {
      await this.#neighbours.open(peerId, addrs, within)
    } catch (error) {
      outcome = outcomeOf(error, this.#options.network.routes.isCheckingRefusal(peerId))
      this.#log.debug(`dial of ${peerId.slice(-8)} ${outcome}: ${describeError(error)}`)
      if (isSecretRefused(error)) this.report({ type: 'strange', peerId, addrs })
      if (isOtherMember(error)) this.report({ type: 'replaced', peerId, addrs })
      if (isForeignPeer(error)) this.#warnOfForeignSeed(peerId, addrs)
      this.#noteAnswer(peerId)
    }
    this.#core.feed({ type: 'dialled', peerId, outcome })
  }

  /** A joining root waits longer for a seed that has completed the handshake. */
  #noteAnswer(peerId: string): void {
    if (!this.state.joined && this.#options.network.isConnected(peerId)) this.#core.feed({ type: 'answered', peerId })
  }

  #warnOfForeignSeed(peerId: string, addrs: readonly string[]): void {
    if (this.#foreignSeeds.has(peerId) || !this.#options.join?.some((seed) => seed.peerId === peerId)) return
    this.#foreignSeeds.add(peerId)
    this.#log.warn(`cannot join through ${addrs.join(', ')}: ${FOREIGN_PEER}`)
  }
}
