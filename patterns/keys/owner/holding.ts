import { newClaimId } from '../../../discovery/arbiter/claim.ts'
import type { FencingToken } from '../../../discovery/arbiter/fencing-token.ts'
import { holds } from '../../../discovery/core/leases/claims.ts'
import { areaLog } from '../../../node/actor/log.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { Kind } from '../kind/kind.ts'
import type { Offer, Parcel, Phase, ShardReport } from '../kind/messages.ts'
import type { Patience } from './key.ts'
import { Shard } from './shard.ts'
import { lastOffer, Succession } from './succession.ts'

/** The owner that a holding belongs to. */
export interface Holder {
  readonly runtime: ActorRuntime
  readonly kind: Kind
  readonly counts: { moves: number; losses: number }
  readonly patience: Patience
  /** Whether an owner that it cannot ask may have served shards. */
  readonly mayLackHistory: boolean
  /** Gives up a claim with the next review. */
  release(claimId: number): void
  reviewSoon(): void
}

/** One owner's part in one shard. It goes through the phases in their order, and may return to `free` from any. */
export class Holding {
  readonly index: number
  readonly succession = new Succession()
  phase: Phase = 'free'
  claimId = 0
  /** Set while it is `open` or `closing`. */
  shard: Shard | undefined
  /** While it is `taking`: the answers so far by peer id, and when it was granted. */
  readonly offers = new Map<string, Offer>()
  grantedAt = 0
  /** Resolves when it is no longer `closing`. */
  closed = Promise.resolve()
  readonly #holder: Holder
  #token: FencingToken | undefined
  /** The peer id of the holder that it has waited for. */
  #predecessor: string | null = null

  constructor(holder: Holder, index: number) {
    this.#holder = holder
    this.index = index
  }

  get entry(): ShardReport {
    const hasParcel = this.phase === 'closing' || this.succession.parcel !== undefined
    return { phase: this.phase, token: this.#token?.order ?? null, hasParcel }
  }

  /** Returns the id under which the owner must claim it. */
  claim(): number {
    this.phase = 'claiming'
    this.claimId = newClaimId()
    this.#predecessor = null
    return this.claimId
  }

  onWaits(predecessor: string | null): void {
    this.phase = 'waiting'
    this.#predecessor = predecessor ?? this.#predecessor
  }

  onGranted(token: FencingToken): void {
    const { runtime, kind } = this.#holder
    this.phase = 'taking'
    this.#token = token
    this.grantedAt = runtime.discovery.now()
    this.succession.note(token.order, kind.migrations.length, this.grantedAt)
    this.offers.set(runtime.self.id, this.succession.offerTo(token.order))
  }

  /** Whether it needs no further offer. */
  get hasWholeParcel(): boolean {
    return lastOffer(this.offers.values())?.isWhole === true
  }

  /** Ends `taking`, and serves the keys. */
  open(): void {
    const { runtime, kind, patience } = this.#holder
    const { discovery, scope: actor, self } = runtime
    const { claimId } = this
    const isHeld = (): boolean => holds(discovery.state, claimId, discovery.now())
    this.shard = new Shard({
      kind,
      actor,
      actorName: self.name,
      patience,
      token: this.#token!,
      parcel: this.#inherit(),
      isHeld,
    })
    this.phase = 'open'
    this.offers.clear()
    this.succession.parcel = undefined
  }

  /** Closes the keys in order, and then leaves the claim and a parcel to the next holder. */
  handOver(): void {
    if (this.phase !== 'open') return
    this.phase = 'closing'
    this.closed = this.#close(this.shard!)
  }

  /** Gives up the claim. Keys that are open are cancelled at once. */
  drop(): void {
    if (this.shard === undefined) return this.#free()
    this.shard.cutOff()
    this.handOver()
  }

  async #close(shard: Shard): Promise<void> {
    const { discovery } = this.#holder.runtime
    const parcel = await shard.close()
    this.succession.leave(parcel, shard.isHeld() ? discovery.now() + discovery.state.profile.lease : -Infinity)
    this.shard = undefined
    this.#free()
  }

  #free(): void {
    if (this.phase === 'free') return
    this.#holder.release(this.claimId)
    this.phase = 'free'
    this.#token = undefined
    this.offers.clear()
    this.#holder.reviewSoon()
  }

  #inherit(): Omit<Parcel, 'token'> {
    const { kind, counts, mayLackHistory } = this.#holder
    const last = lastOffer(this.offers.values())
    const hasSilentPredecessor = this.#predecessor !== null && !this.offers.has(this.#predecessor)
    if (last === undefined && !hasSilentPredecessor && !mayLackHistory) return { lostAt: null, keys: [] }
    const handed = last?.parcel?.keys ?? []
    const keys = handed.filter(({ version }) => version <= kind.migrations.length)
    if (keys.length < handed.length)
      areaLog('keys').error(
        `${handed.length - keys.length} keys of '${kind.name}' lose their state, because this code lacks their migrations: keep an owner with the newer code`,
      )
    const isWhole = last?.isWhole === true && keys.length === handed.length
    counts[isWhole ? 'moves' : 'losses'] += 1
    return { lostAt: isWhole ? last.parcel!.lostAt : wallTime(), keys }
  }
}
