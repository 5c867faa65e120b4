import { hostname } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { claimRefusal } from '../../../discovery/arbiter/claim.ts'
import { fencingToken } from '../../../discovery/arbiter/fencing-token.ts'
import { watchSilence } from '../../../discovery/arbiter/watch-silence.ts'
import type { ActorRecord } from '../../../discovery/records/record.ts'
import type { Observation } from '../../../discovery/shell/discovery.ts'
import { areaLog } from '../../../node/actor/log.ts'
import { warnRarely } from '../../../node/actor/warn-rarely.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { stopTimer } from '../../../node/scopes/clock.ts'
import { type MeshTimer, startMeshTimer } from '../../../node/scopes/mesh-clock.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { formerOwners } from '../kind/former-owners.ts'
import { groupOf, type Kind, refusalOfArbiter, SHARDS } from '../kind/kind.ts'
import { type Offer, type Phase, REPORT, type Report, type ReportAnswer, WANTED } from '../kind/messages.ts'
import { bytesOf } from './closed-keys.ts'
import { type Holder, Holding } from './holding.ts'
import { malformed, Peer, piecesOf, type Reporter } from './peers.ts'
import { type Candidate, candidatesAmong, proposeOwner } from './placement.ts'
import { RoutePublisher } from './route-publisher.ts'

/** A new holder waits this long for a silent owner that has promised the shard's state. @limit Internal */
const PARCEL_WAIT_MS = 20_000
/** Bytes of parcels after which an answer ends. @limit Internal */
const ANSWER_BYTES = 1024 * 1024
/** Keys that one review opens or closes, beyond one shard. More could block the event loop for longer than a probe. */
const KEYS_A_REVIEW = 2_000
/** Reviews repeat at this interval while one waits for a silent peer, or for room at the arbiter. */
const RECHECK_MS = 250

/** One actor's shards of one kind. Each change leads to a review, which claims, opens and hands over shards. */
export class Owner implements Holder, Reporter {
  readonly runtime: ActorRuntime
  readonly kind: Kind
  readonly holdings: readonly Holding[]
  readonly routes = new RoutePublisher()
  readonly counts = { moves: 0, losses: 0 }
  readonly patience = { forTasks: new CancelScope(), forClose: new CancelScope() }
  report: Report
  status: Report['status'] = 'starting'
  readonly #peers = new Map<string, Peer>()
  readonly #released: number[] = []
  readonly #listensUntil: number
  #isRefused = false
  #review: NodeJS.Immediate | undefined
  #recheck: MeshTimer | undefined
  #unwatch: (() => void) | undefined

  constructor(runtime: ActorRuntime, kind: Kind) {
    const { discovery, scope, self } = runtime
    this.runtime = runtime
    this.kind = kind
    this.holdings = Array.from({ length: SHARDS }, (_, index) => new Holding(this, index))
    const shards = this.holdings.map(({ entry }) => entry)
    const label = `${self.name}@${hostname()}`
    this.report = { serial: 0, version: kind.migrations.length, label, status: this.status, shards }
    this.#listensUntil = discovery.now() + discovery.state.profile.lease
    runtime.atEnd(discovery.onEvent((event) => this.#onEvent(event)))
    scope.onCancel(() => this.#stop())
    this.patience.forTasks.onCancel(() => this.setStatus('stopping'))
    this.#readPeers()
  }

  /** Begins to take shards. */
  join(): void {
    if (this.status !== 'starting') return
    this.runtime.discovery.metadata.join(groupOf(this.kind.name))
    this.setStatus('ready')
  }

  setStatus(status: Report['status']): void {
    this.status = status
    this.reviewSoon()
  }

  /** Whether all other owners know this one, or have had a lease since its start to say so. */
  get hasMetPeers(): boolean {
    const isListening = this.runtime.discovery.now() < this.#listensUntil
    return !isListening || this.#peers.values().every(({ report }) => report !== undefined)
  }

  get mayLackHistory(): boolean {
    const { runtime, kind } = this
    const isUnheard = ({ peerId }: ActorRecord): boolean =>
      this.#peers.has(peerId) && this.#peers.get(peerId)!.report === undefined
    return (
      formerOwners.of(runtime)!.has(kind.name) ||
      runtime.discovery.directory.members(groupOf(kind.name)).some(isUnheard)
    )
  }

  /** Whether another owner may still take this one's shards. */
  get hasHeir(): boolean {
    return this.#peers.values().some(({ report }) => report !== null && !isLeaving(report))
  }

  /** Whether the state of all its shards is with other owners. */
  get hasHandedOver(): boolean {
    const isKept = (index: number): boolean =>
      this.#peers.values().some(({ report }) => report?.status === 'ready' && report.shards[index]!.hasParcel)
    return this.holdings.every(
      ({ phase, succession, index }) =>
        phase === 'free' && (!succession.parcel || (this.status === 'stopping' && isKept(index))),
    )
  }

  release(claimId: number): void {
    this.#released.push(claimId)
  }

  reviewSoon(): void {
    const { scope } = this.runtime
    if (!scope.cancelled) this.#review ??= scope.runInStartContext(() => setImmediate(() => this.#reviewNow()))
  }

  /** Serves `keysReport`. */
  onReport(peerId: string, sent: unknown, wanted: unknown): Iterable<Uint8Array> {
    const peer = this.#peers.get(peerId)
    if (peer === undefined)
      throw new GreenroomError('NO_MEMBER', 'the caller is not yet known as an owner of these keys')
    const report = v.read(REPORT, sent, malformed)
    this.#learn(peer, report)
    const offers: { index: number; offer: Offer }[] = []
    let bytes = 0
    for (const index of v.read(WANTED, wanted, malformed)) {
      if (bytes >= ANSWER_BYTES) break
      const offer = this.holdings[index]!.succession.offerTo(report.shards[index]!.token)
      offers.push({ index, offer })
      for (const key of offer.parcel?.keys ?? []) bytes += bytesOf(key)
    }
    return piecesOf({ report: this.report, offers })
  }

  wantedOf({ record, report }: Peer): number[] {
    if (report === null) return []
    const isWanted = ({ phase, offers, index, entry }: Holding): boolean => {
      if (phase === 'taking') return !offers.has(record.peerId) && entry.token === this.report.shards[index]!.token
      const theirs = report?.status === 'stopping' ? report.shards[index]! : undefined
      return isQueued(phase) && !entry.hasParcel && theirs?.phase === 'free' && theirs.hasParcel
    }
    return this.holdings.filter(isWanted).map(({ index }) => index)
  }

  onAnswer(peer: Peer, sent: Report, answer: ReportAnswer | null): void {
    this.#learn(peer, answer?.report ?? null)
    for (const { index, offer } of answer?.offers ?? []) {
      const { phase, entry, offers, succession } = this.holdings[index]!
      if (entry.token !== sent.shards[index]!.token) continue
      if (phase === 'taking') offers.set(peer.record.peerId, offer)
      else if (isQueued(phase) && offer.parcel !== null) succession.keep(offer.parcel)
    }
  }

  #learn(peer: Peer, report: Report | null): void {
    peer.heardAt = this.runtime.discovery.now()
    if (report === null || report.serial > (peer.report?.serial ?? -1)) peer.report = report
    for (const [index, { token }] of report?.shards.entries() ?? [])
      if (token !== null) this.holdings[index]!.succession.note(token, report!.version, peer.heardAt)
    this.reviewSoon()
  }

  #onEvent(event: Observation): void {
    if (this.runtime.scope.cancelled) return
    switch (event.type) {
      case 'up':
      case 'updated':
      case 'down':
        if (event.record.modules.includes(this.kind.name)) this.#readPeers()
        return
      case 'arbiter':
        return this.reviewSoon()
      case 'claimWaits':
        return this.#onClaim(event.id, (holding) => holding.onWaits(event.holder))
      case 'claimed':
        return this.#onClaim(event.id, (holding) => holding.onGranted(fencingToken(event.fence)))
      case 'claimLost':
        return this.#onClaim(event.id, (holding) => holding.drop())
      case 'claimRefused':
        return this.#onClaim(event.id, (holding) => {
          warnRarely(this, 'keys', `a shard has no owner`, claimRefusal(this.kind.name, event.limit))
          this.#isRefused = true
          holding.drop()
        })
    }
  }

  #onClaim(id: number, change: (holding: Holding) => void): void {
    const holding = this.holdings.find(({ claimId, phase }) => claimId === id && phase !== 'free')
    if (holding === undefined) return
    this.runtime.scope.runInStartContext(() => change(holding))
    this.reviewSoon()
  }

  /** Peers are found by their module, because one that drains has left the group and still has state. */
  #readPeers(): void {
    const { discovery, self } = this.runtime
    for (const [id, peer] of this.#peers) {
      if (discovery.directory.get(id)?.inc === peer.record.inc) continue
      peer.close()
      this.#peers.delete(id)
    }
    for (const record of discovery.directory.actors())
      if (record.modules.includes(this.kind.name) && record.protocol !== undefined && record.peerId !== self.id)
        this.#peers.getOrInsertComputed(record.peerId, () => new Peer(this, record))
    this.reviewSoon()
  }

  #reviewNow(): void {
    this.#review = undefined
    stopTimer(this.#recheck)
    this.#recheck = undefined
    const refusal = refusalOfArbiter(this.runtime.discovery, this.kind.name)
    if (refusal === undefined) this.#moveShards()
    else for (const holding of this.holdings) holding.drop()
    this.#releaseClaims()
    this.#dropUselessParcels()
    this.#publishReport()
    for (const peer of this.#peers.values())
      if (peer.report?.status === 'stopping' && this.wantedOf(peer).length > 0) peer.tell()
    this.#publishRoutes()
    this.#watchArbiter()
  }

  #moveShards(): void {
    const { discovery, self } = this.runtime
    const own = { record: { peerId: self.id, inc: discovery.inc }, report: { ...this.report, status: this.status } }
    const candidates = candidatesAmong([own, ...this.#peers.values()])
    const unclaimed: Holding[] = []
    let movedKeys = 0
    for (const holding of this.holdings) {
      const { phase, index, succession } = holding
      const proposed = proposeOwner(candidates, `${this.kind.name} ${index}`, succession.latest?.version ?? 0)
      const isOwn = proposed?.id === self.id
      if (phase === 'free' && isOwn) unclaimed.push(holding)
      else if (isQueued(phase) && !isOwn) holding.drop()
      else if (movedKeys >= KEYS_A_REVIEW) this.reviewSoon()
      else if (phase === 'taking') this.#openIfAnswered(holding)
      else if (proposed !== undefined && !isOwn && this.#heirWaits(index, proposed)) holding.handOver()
      if (holding.phase !== phase) movedKeys += holding.shard?.keys.size ?? 0
    }
    this.#releaseClaims()
    if (unclaimed.length > 0 && this.#mayClaim()) this.#claim(unclaimed)
  }

  #claim(holdings: readonly Holding[]): void {
    const { name } = this.kind
    const names = new Map(holdings.map((holding) => [holding.claim(), `greenroom keys ${name} ${holding.index}`]))
    this.runtime.discovery.feed({ type: 'claimSet', set: `the shards of '${name}'`, names })
  }

  #mayClaim(): boolean {
    const mayClaim = !this.#isRefused && this.hasMetPeers
    this.#isRefused = false
    if (!mayClaim) this.#recheckLater()
    return mayClaim
  }

  /** The arbiter may grant the shard to any owner that waits, so none of those may have older code than the heir needs. */
  #heirWaits(index: number, heir: Candidate): boolean {
    if (this.status === 'stopping') return true
    if (this.#peers.get(heir.id)?.report?.shards[index]!.phase !== 'waiting') return false
    const version = Math.min(heir.version, this.report.version)
    return this.#peers
      .values()
      .every(({ report }) => !report || report.version >= version || report.shards[index]!.phase === 'free')
  }

  #openIfAnswered(holding: Holding): void {
    const { discovery } = this.runtime
    const isAwaited = ({ record, report, heardAt }: Peer): boolean => {
      if (report === null || holding.offers.has(record.peerId)) return false
      const hasPromised = report?.shards[holding.index]!.hasParcel === true
      const until = hasPromised
        ? Math.max(heardAt, holding.grantedAt) + PARCEL_WAIT_MS
        : holding.grantedAt + discovery.state.profile.lease
      return discovery.now() < until
    }
    if (holding.hasWholeParcel || !this.#peers.values().some(isAwaited)) holding.open()
    else this.#recheckLater()
  }

  #recheckLater(): void {
    this.#recheck ??= startMeshTimer(RECHECK_MS, () => this.reviewSoon())
  }

  #releaseClaims(): void {
    if (this.#released.length > 0) this.runtime.discovery.feed({ type: 'unclaim', ids: this.#released.splice(0) })
  }

  /** Once a later holder serves a shard, or has gone, its parcel is out of date. */
  #dropUselessParcels(): void {
    for (const { succession, index, phase } of this.holdings) {
      const { parcel, latest } = succession
      if (parcel === undefined || parcel.token === latest?.token || phase === 'taking') continue
      if (!this.#peers.values().some(({ report }) => report?.shards[index]!.phase === 'taking'))
        succession.parcel = undefined
    }
  }

  #publishReport(): void {
    const next = { ...this.report, status: this.status, shards: this.holdings.map(({ entry }) => entry) }
    if (isDeepStrictEqual(next, this.report)) return
    this.report = { ...next, serial: next.serial + 1 }
    for (const peer of this.#peers.values()) peer.tell()
  }

  #publishRoutes(): void {
    const reports = new Map(this.#peers.entries().map(([id, { report }]) => [id, report]))
    reports.set(this.runtime.self.id, this.report)
    const tokens = this.holdings.map(({ succession }) => succession.latest?.token)
    this.routes.update(reports, tokens)
  }

  #watchArbiter(): void {
    const isWaiting = !this.runtime.scope.cancelled && this.holdings.some(({ phase }) => phase === 'claiming')
    if (isWaiting) {
      this.#unwatch ??= watchSilence(this.runtime.discovery, ({ why }) =>
        areaLog('keys').warn(`keys of '${this.kind.name}' have no owner, because ${why}`),
      )
      return
    }
    this.#unwatch?.()
    this.#unwatch = undefined
  }

  /** The actor keeps each claim until its keys have closed. */
  #stop(): void {
    const { claimedWork } = this.runtime.discovery
    clearImmediate(this.#review)
    stopTimer(this.#recheck)
    this.#watchArbiter()
    for (const holding of this.holdings) {
      const hasKeys = (holding.shard?.keys.size ?? 0) > 0
      this.runtime.scope.runInStartContext(() => holding.drop())
      if (!hasKeys) continue
      const ended = holding.closed.then(() => void claimedWork.delete(work))
      const work = { id: holding.claimId, name: `shards of ${this.kind.name}`, ended }
      claimedWork.add(work)
    }
  }
}

function isQueued(phase: Phase): boolean {
  return phase === 'claiming' || phase === 'waiting'
}

function isLeaving(report: Report | undefined): boolean {
  return report?.status === 'draining' || report?.status === 'stopping'
}
