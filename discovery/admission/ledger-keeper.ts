import { ExponentialBackoff, jitter } from '../../node/async/backoff.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { describeError, GreenroomError, showActor } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { MeshSecrets, TimedSecret } from '../../node/network/security/mesh-secrets.ts'
import { PerActor } from '../../node/scopes/per-actor.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { compareAge } from '../core/registry/version.ts'
import { askLostRoots } from '../lookup/ask-lost-roots.ts'
import { lostOf } from '../lookup/read-snapshot.ts'
import { targetOf } from '../records/actor-info.ts'
import { rosterSaveDelayMs } from '../records/save-delay.ts'
import type { Ban, SignedBan } from '../records/ban.ts'
import type { Discovery, Observation } from '../shell/discovery.ts'
import { oldSecretAdvice, renew } from './join-requests.ts'
import type { Confirmations, RotateResult } from './confirmations.ts'
import { LedgerExchange } from './ledger-exchange.ts'
import type { LedgerUpdate } from './ledger-messages.ts'
import type { Ledger, LedgerPeer } from './ledger.ts'
import type { MeshFiles } from './mesh-files.ts'
import { proves } from '../records/secret-proof.ts'
import type { ActorRecord } from '../records/record.ts'
import { FutureRotation, OVERLAP_MS, type Rotation, type SignedRotation } from './rotation.ts'

/** Maximum concurrent outbound exchanges. @limit Internal */
const MAX_TELLING = 16
/**
 * Initial and maximum backoff after a failed request for the newest secret.
 * @limit Internal, with MAX_RENEW_PAUSE_MS
 */
const RENEW_PAUSE_MS = 1_000
const MAX_RENEW_PAUSE_MS = 60_000
/** How long a root waits for a withheld secret from other neighbours before it logs a warning. @limit Internal */
const TOLD_WITHIN_MS = 5_000
/** Changes are batched for this long before they are saved. */
const KEEP_MS = 250

export interface LedgerKeeperOptions {
  readonly network: Network
  readonly identity: Identity
  readonly self: Target
  /** The actor's scope. */
  readonly scope: CancelScope
  readonly secrets: MeshSecrets
  readonly discovery: Discovery
  /** Peer ids of the roots that this one was told to join. */
  readonly seeds?: readonly string[]
  readonly files: MeshFiles
  /** Called when secrets or bans change, so that children can be updated. */
  readonly onChange: (access: Access) => void
}

/** The secrets and bans that decide which peers may connect. */
export interface Access {
  readonly secrets: readonly TimedSecret[]
  /** Peer ids. */
  readonly banned: readonly string[]
}

const keepers = new PerActor<LedgerKeeper>()

/** @throws GreenroomError `NO_LEDGER` outside a root of a named mesh */
export function currentLedger(): LedgerKeeper {
  const { current } = keepers
  if (current !== undefined) return current
  throw new GreenroomError(
    'NO_LEDGER',
    "only a root of a named mesh can manage its secret and bans: call this in the program that passed 'mesh' to run() or joinMesh(), not in a child actor",
  )
}

/** Enforces a root's ledger, saves it and syncs it with other roots. */
export class LedgerKeeper {
  readonly ledger: Ledger
  readonly #options: LedgerKeeperOptions
  readonly #exchange: LedgerExchange
  readonly #unlisten: () => void
  readonly #log = areaLog('discovery')
  readonly #closing = new AbortController()
  /** The ledger's entries that this root has enforced. Neighbours and this machine's files both add new ones. */
  readonly #enforced: WeakSet<SignedBan | SignedRotation>
  #round: NodeJS.Timeout | undefined
  #saveTimer: NodeJS.Timeout | undefined
  #sightingTimer: NodeJS.Timeout | undefined
  #saved: Promise<void> = Promise.resolve()
  #missedEpoch = 0
  #withheldTimer: NodeJS.Timeout | undefined
  #warnedOfRejection = false
  #renewing = false
  #renewAt = 0
  readonly #renewBackoff = new ExponentialBackoff(RENEW_PAUSE_MS, MAX_RENEW_PAUSE_MS)
  #unregister = (): void => {}

  private constructor(options: LedgerKeeperOptions) {
    const { network, files, secrets, discovery } = options
    this.#options = options
    this.ledger = files.ledger
    const { banEntries, rotation } = this.ledger
    this.#enforced = new WeakSet(rotation === undefined ? banEntries : [...banEntries, rotation])
    this.#exchange = new LedgerExchange(network, this.ledger, secrets, {
      onNews: (news, from) => this.#merge(news, from),
      onWithheld: (rotation) => this.#awaitSecret(rotation),
    })
    this.#unlisten = discovery.onEvent((event) => this.#onEvent(event))
  }

  static async start(options: LedgerKeeperOptions): Promise<LedgerKeeper> {
    const keeper = new LedgerKeeper(options)
    keeper.#unregister = keepers.set(keeper, options.scope)
    await keeper.#exchange.listen()
    keeper.#seeAll()
    if (keeper.ledger.banned.length > 0) keeper.#apply()
    keeper.#planRound()
    for (const peer of keeper.#neighbours()) void keeper.#exchange.compareWith(peer)
    return keeper
  }

  /** Whether this root began with a secret that the mesh had just replaced, and was not given the new one. */
  get hasJoinedTooLate(): boolean {
    return this.#missedEpoch > 0 && this.ledger.rotation === undefined
  }

  /**
   * Call it before a rotation. A root with a mounted secret may not know how many there were, and its own would then
   * rank below them.
   *
   * @throws when the actor stops meanwhile
   */
  async catchUp(): Promise<void> {
    if (this.#options.files.mount !== undefined) await this.#syncNeighbours()
    this.#closing.signal.throwIfAborted()
  }

  /** Takes a secret without passing it on, for a root whose present one may have leaked. */
  async rotateAlone(secret: Uint8Array): Promise<void> {
    const { identity, self, secrets } = this.#options
    secrets.forgetProofs()
    this.#enforce([this.ledger.rotateAlone(secret, { id: self.id, name: self.name }, identity, Date.now())])
    await this.#save()
  }

  /**
   * Changes the secret of the mesh.
   *
   * @param secret the new one; default a random one
   * @throws InvalidArgument when the overlap is out of bounds
   */
  async rotate(overlapMs: number, secret?: Uint8Array): Promise<RotateResult> {
    return await this.#rotate(overlapMs, this.#presentMembers(), Date.now(), secret)
  }

  /**
   * Bans a root and changes the secret, in one step, so that its machine cannot return in between.
   *
   * @returns `others`: the names of that machine's other running roots, which are banned too
   */
  async ban(peer: string, name: string, why: string): Promise<RotateResult & { ban: Ban; others: string[] }> {
    const { discovery, self } = this.#options
    // Saving reads the bans that this machine's other programs have just made.
    await this.#save()
    const present = this.#presentMembers()
    const beside = this.ledger.rootsBeside(peer)
    // This machine's roots read the new secret from its files.
    const isOut = (id: string): boolean => beside.includes(id) && !beside.includes(self.id)
    const others = present.filter((id) => id !== peer && isOut(id)).map((id) => discovery.state.registry.get(id)!)
    // `unban` and `mayHaveLeaked` know the parts of one ban by their common time.
    const at = Math.max(Date.now(), (this.ledger.rotation?.rotation.at ?? 0) + 1)
    const ban = this.#setBan(peer, name, true, why, at)
    for (const other of others) this.#setBan(other.peerId, other.name, true, why, at)
    return { ...(await this.#rotate(OVERLAP_MS, present, at)), ban, others: others.map((other) => other.name) }
  }

  async unban(peer: string, name: string): Promise<Confirmations & { readonly ban: Ban }> {
    const before = this.ledger.banOf(peer)
    const ban = this.#setBan(peer, name, false, '', Date.now())
    for (const other of this.ledger.banned)
      if (other.at === before?.at && other.by.id === before.by.id)
        this.#setBan(other.peer, other.name, false, '', ban.at)
    await this.#save()
    return { ...(await this.#announce({ subject: peer })), ban }
  }

  /** The ids of the secrets that the running roots have mounted. */
  get mountedSecrets(): string[] {
    return [...this.#options.discovery.state.registry.roots()].flatMap(({ adverts }) => adverts?.mount ?? [])
  }

  async close(): Promise<void> {
    this.#unregister()
    this.#closing.abort(new Error('the actor is shutting down'))
    this.#exchange.close()
    this.#unlisten()
    clearTimeout(this.#round)
    clearTimeout(this.#withheldTimer)
    if (this.#saveTimer !== undefined || this.#sightingTimer !== undefined) void this.#save()
    await this.#saved
  }

  #presentMembers(): string[] {
    const roots = [...this.#options.discovery.state.registry.roots()]
    return roots.filter((root) => this.#isMember(root)).map(({ peerId }) => peerId)
  }

  async #rotate(overlapMs: number, present: string[], now: number, secret?: Uint8Array): Promise<RotateResult> {
    const { discovery, identity, self } = this.#options
    const by = { id: self.id, name: self.name }
    const entry = this.ledger.rotate(overlapMs, [self.id, ...present], by, identity, now, secret)
    this.#enforce([entry])
    await this.#save()
    const { epoch } = entry.rotation
    discovery.report({ type: 'rotated', epoch, by })
    return { ...(await this.#announce({ rotation: entry.rotation })), epoch, until: now + overlapMs }
  }

  #setBan(peer: string, name: string, banned: boolean, why: string, at: number): Ban {
    const { identity, self } = this.#options
    // A running save may have read a new secret. Enforcing the ban would apply it, and it would never be reported.
    this.#handleNews()
    const entry = this.ledger.ban(peer, name, banned, why, { id: self.id, name: self.name }, identity, at)
    this.#enforce([entry])
    this.#reportBan(entry)
    return entry.ban
  }

  #onEvent(event: Observation): void {
    if (event.type === 'strange') void this.#renew(event.peerId, event.addrs)
    else if (event.type === 'updated') this.#see(event.record)
    else if (event.type === 'up' && event.record.parent === undefined) {
      this.#see(event.record)
      if (this.#isNeighbour(event.record.peerId)) this.#meet(event.record.peerId)
    } else if (event.type === 'linkUp' && this.#isNeighbour(event.peerId)) this.#meet(event.peerId)
  }

  /** The lower peer id starts the exchange. */
  #meet(peer: string): void {
    if (this.#options.self.id < peer) void this.#exchange.compareWith(peer)
  }

  /** A root that joined with a former secret is not a member, and receives neither this rotation nor the next. */
  #isMember({ peerId, parent, proof }: ActorRecord): boolean {
    return parent === undefined && proves(proof, this.ledger.newest, peerId)
  }

  #see(record: ActorRecord): void {
    const { peerId, name, seat } = record
    const isNews = this.#isMember(record) && this.ledger.see(peerId, Date.now(), name, seat?.id)
    // This root's own seat is worth no write, which would fail in a read-only state directory.
    if (isNews && peerId !== this.#options.self.id) this.#saveSighting()
  }

  #seeAll(): void {
    const { id, name } = this.#options.self
    if (this.ledger.see(id, Date.now(), name)) this.#saveSoon()
    for (const root of this.#options.discovery.state.registry.roots()) this.#see(root)
  }

  #isNeighbour(peer: string): boolean {
    const { registry, links } = this.#options.discovery.state
    return links.has(peer) && registry.hasRoot(peer)
  }

  #neighbours(): string[] {
    return [...this.#options.discovery.state.links.keys()].filter((peer) => this.#isNeighbour(peer))
  }

  #merge({ rotation, bans }: LedgerUpdate, from: LedgerPeer): void {
    for (const entry of bans) this.ledger.mergeBan(entry)
    const merged = rotation === undefined ? 'known' : this.ledger.mergeRotation(rotation, from, Date.now())
    if (merged === 'refused') this.#log.warn(`ignored an unauthorised secret rotation from ${from.id.slice(-8)}`)
    if (this.#handleNews()) this.#saveSoon()
  }

  /** One neighbour withheld a newer secret. Warns unless another sends it soon. */
  #awaitSecret(rotation: Pick<Rotation, 'epoch' | 'at' | 'by'>): void {
    if (rotation.epoch <= this.#missedEpoch) return
    this.#missedEpoch = rotation.epoch
    clearTimeout(this.#withheldTimer)
    this.#withheldTimer = setTimeout(() => {
      if (!this.ledger.isBehind(rotation)) return
      this.#log.warn(
        `the secret of the mesh has changed, and this actor joined too late to receive it. It will lose access when the old secret expires: ${oldSecretAdvice(this.ledger.mesh)}`,
      )
    }, TOLD_WITHIN_MS)
    this.#withheldTimer.unref()
  }

  /** Enforces, reports and passes on the entries that others have added. Returns whether there were any. */
  #handleNews(): boolean {
    const { banEntries, rotation } = this.ledger
    const bans = banEntries.filter((entry) => !this.#enforced.has(entry))
    const rotations = rotation === undefined || this.#enforced.has(rotation) ? [] : [rotation]
    if (bans.length === 0 && rotations.length === 0) return false
    const hasNewSecret = !this.ledger.isNewest(this.#options.secrets.newest)
    this.#enforce([...bans, ...rotations])
    for (const entry of bans) this.#reportBan(entry)
    if (hasNewSecret) for (const entry of rotations) this.#reportRotation(entry)
    void this.#syncNeighbours()
    return true
  }

  #reportRotation({ rotation: { epoch, by } }: SignedRotation): void {
    this.#log.info(`${by.name} has changed the secret of the mesh`)
    this.#options.discovery.report({ type: 'rotated', epoch, by })
  }

  #reportBan({ ban }: SignedBan): void {
    const { discovery, self } = this.#options
    const { peer, banned, by, why } = ban
    if (banned && peer === self.id) this.#log.error(`${by.name} has banned this actor from the mesh: ${why}`)
    discovery.report({ type: banned ? 'banned' : 'unbanned', ban })
  }

  #enforce(entries: readonly (SignedBan | SignedRotation)[]): void {
    for (const entry of entries) this.#enforced.add(entry)
    this.#apply()
  }

  /** Applies the ledger's secrets and bans to this root and its children. */
  #apply(): void {
    const { secrets, discovery, onChange } = this.#options
    const banned = this.ledger.banned.map(({ peer }) => peer)
    const before = secrets.newest
    secrets.set(this.ledger.secrets)
    if (secrets.newest !== before) {
      discovery.secretChanged()
      this.#seeAll()
    }
    discovery.ban(banned)
    onChange({ secrets: this.ledger.secrets, banned })
  }

  /** Sends this root's own change, and reports which roots may lack it. A ban's `subject` cannot confirm that ban. */
  async #announce({ subject, rotation }: { subject?: string; rotation?: Rotation }): Promise<Confirmations> {
    const { discovery, files, self } = this.#options
    const { confirmed, unconfirmed } = await this.#syncNeighbours(rotation)
    const { registry, dials, lost, liveness } = discovery.state
    const records = confirmed.flatMap((peer) => registry.get(peer) ?? []).sort(compareAge)
    const portals = records.map((record) => discovery.rpc.portal(targetOf(record)))
    const dead = [...lostOf(discovery.state, discovery.now()), ...(await askLostRoots(portals))]
    // A frozen root of this machine still runs when the mesh has declared it dead.
    const local = (await files.rendezvous.entries()).map(({ peerId, name }) => ({ id: peerId, name }))
    const away = [
      ...[...dead, ...local].map(({ id }) => id).filter((peer) => !registry.hasRoot(peer)),
      ...[...dials.keys(), ...liveness.suspicions.keys()].filter((peer) => registry.hasRoot(peer)),
    ]
    // Without a neighbour to pass the change on, no other root has it.
    if (confirmed.length === 0)
      away.push(...Array.from(registry.roots(), ({ peerId }) => peerId), ...dials.keys(), ...lost.keys())
    const exempt = new Set([self.id, subject, ...confirmed])
    const missing = [...unconfirmed, ...away].filter(
      (peer) => !exempt.has(peer) && this.ledger.banOf(peer) === undefined,
    )
    const names = new Map([...this.ledger.seen, ...dead, ...local].map(({ id, name }) => [id, name]))
    const liveNames = new Set(Array.from(registry.roots(), ({ name }) => name))
    const nameOf = (peer: string): string => {
      const name = names.get(peer) ?? ''
      // A program that crashed and started again has its name twice.
      return (
        registry.get(peer)?.name ?? (name === '' ? peer : liveNames.has(name) ? showActor({ name, id: peer }) : name)
      )
    }
    return { confirmed: confirmed.map(nameOf).sort(), unconfirmed: [...new Set(missing)].map(nameOf).sort() }
  }

  /** Returns the peer ids of the neighbours that have confirmed, and of those that have not. */
  async #syncNeighbours(
    rotation?: Rotation,
  ): Promise<{ readonly confirmed: string[]; readonly unconfirmed: string[] }> {
    const confirmed: string[] = []
    const unconfirmed: string[] = []
    await mapConcurrently(this.#neighbours().toReversed(), MAX_TELLING, async (peer) =>
      ((await this.#exchange.confirm(peer, rotation)) ? confirmed : unconfirmed).push(peer),
    )
    return { confirmed, unconfirmed }
  }

  /** Anti-entropy: periodic exchanges repair missed updates. */
  #planRound(): void {
    const pause = jitter(this.#options.discovery.state.profile.sync)
    this.#round = setTimeout(() => {
      const peers = this.#neighbours()
      const peer = peers[Math.floor(Math.random() * peers.length)]
      if (peer !== undefined) void this.#exchange.compareWith(peer)
      this.#planRound()
    }, pause)
    this.#round.unref()
  }

  /** Asks for the newest secret after a failed handshake, in case this root missed a rotation. */
  async #renew(peer: string, addrs: readonly string[]): Promise<void> {
    if (this.#renewing || performance.now() < this.#renewAt || this.#closing.signal.aborted) return
    this.#renewing = true
    try {
      const { identity } = this.#options
      const signal = this.#closing.signal
      // This machine may have rejoined with a new invitation.
      const { newest } = this.ledger
      await this.#save()
      if (this.ledger.newest !== newest) return this.#options.discovery.hint([{ peerId: peer, addrs, eager: true }])
      const answer = await renew({ peer, addrs, identity, ledger: this.ledger, signal })
      const from = { id: peer, hasNewest: false }
      for (const entry of answer.bans) this.ledger.mergeBan(entry)
      const merged =
        answer.rotation === undefined ? 'known' : this.ledger.mergeRotation(answer.rotation, from, Date.now(), true)
      if (this.#handleNews()) this.#saveSoon()
      if (merged !== 'taken') throw new Error(`${peer.slice(-8)} did not send a newer secret`)
      this.#renewBackoff.reset()
      this.#options.discovery.hint([{ peerId: peer, addrs, eager: true }])
    } catch (error) {
      if (this.#closing.signal.aborted) return
      this.#log[this.#levelOf(error, peer)](`could not fetch the newest mesh secret: ${describeError(error)}`)
      this.#renewAt = performance.now() + jitter(this.#renewBackoff.next())
    } finally {
      this.#renewing = false
    }
  }

  /** `DOORS_SHUT` warns once, and only for a seed or without neighbours. Otherwise the peer is exiting or in another mesh. */
  #levelOf(error: unknown, peer: string): 'warn' | 'debug' {
    const code = error instanceof GreenroomError ? error.code : undefined
    if (code === 'RENEWAL_REFUSED' || error instanceof FutureRotation) return 'warn'
    if (code !== 'DOORS_SHUT' || this.#warnedOfRejection) return 'debug'
    if (this.#neighbours().length > 0 && this.#options.seeds?.includes(peer) !== true) return 'debug'
    this.#warnedOfRejection = true
    return 'warn'
  }

  #saveSoon(): void {
    this.#saveTimer ??= setTimeout(() => void this.#save(), KEEP_MS)
  }

  #saveSighting(): void {
    const extraMs = rosterSaveDelayMs(this.#options.discovery.state.liveness.rings.others)
    this.#sightingTimer ??= setTimeout(() => void this.#save(), KEEP_MS + extraMs)
  }

  /** Saves the ledger, one write at a time. A failure is only logged. */
  async #save(): Promise<void> {
    clearTimeout(this.#saveTimer)
    clearTimeout(this.#sightingTimer)
    this.#saveTimer = undefined
    this.#sightingTimer = undefined
    const write = async (): Promise<void> => {
      try {
        await this.#options.files.save()
      } catch (error) {
        this.#log.error(`bans and secret of the mesh could not be saved: ${describeError(error)}`)
      }
      // A save first merges what other local programs have saved, also if its write then fails.
      this.#handleNews()
    }
    this.#saved = this.#saved.then(write)
    await this.#saved
  }
}
