import { compareRanks, type Rank, type SlotRequest } from '../format/slot-request.ts'

/** Comes before every request. */
export const FIRST_RANK: Rank = { priority: Infinity, ticket: 0, key: '' }

/** The first requests of one tenant, sorted by rank. Its further requests are only in the store. */
export class TenantQueue {
  readonly tenant: string
  readonly waiting: SlotRequest[] = []
  /** `ActiveSlots` updates this count and `lastGrantAt`. */
  activeSlots = 0
  /** When the tenant last got a slot, by `performance.now()`. */
  lastGrantAt: number | undefined
  /** The waiting requests of all tenants, by id. Their queues share this map. */
  readonly #index: Map<string, SlotRequest>
  /** The store may have further requests from this rank on. */
  #unreadFrom: Rank | undefined
  /** The first rank that was dropped since the last read began. That read may be too old to include it. */
  #droppedFrom: Rank | undefined

  constructor(tenant: string, index: Map<string, SlotRequest>) {
    this.tenant = tenant
    this.#index = index
  }

  get hasMoreInStore(): boolean {
    return this.#unreadFrom !== undefined
  }

  /** Whether the tenant's next request must first be read from the store. */
  get isAwaitingRead(): boolean {
    return this.waiting.length === 0 && this.hasMoreInStore
  }

  get isIdle(): boolean {
    return this.activeSlots === 0 && this.waiting.length === 0 && !this.hasMoreInStore
  }

  /** Keeps a request if it is among the first `capacity`. */
  add(request: SlotRequest, capacity: number): void {
    const { waiting } = this
    if (this.#index.has(request.id)) return
    if (this.#unreadFrom !== undefined && compareRanks(request, this.#unreadFrom) >= 0) return this.dropFrom(request)
    waiting.splice(this.#countBefore(request), 0, request)
    this.#index.set(request.id, request)
    if (waiting.length > capacity) this.dropFrom(waiting[capacity]!)
  }

  remove(request: SlotRequest): void {
    // Unlike a splice, a shift moves no items.
    if (this.waiting[0] === request) this.waiting.shift()
    else this.waiting.splice(this.waiting.indexOf(request), 1)
    this.#index.delete(request.id)
  }

  /** Drops the requests from this rank on from memory. A later read finds them again. */
  dropFrom(rank: Rank): void {
    this.#unreadFrom = earlier(rank, this.#unreadFrom)
    this.#droppedFrom = earlier(rank, this.#droppedFrom)
    for (const { id } of this.waiting.splice(this.#countBefore(rank))) this.#index.delete(id)
  }

  beginRead(): void {
    this.#droppedFrom = undefined
  }

  /** Adds the tenant's first requests in the store. @param next the first request that the read has left out, if any */
  endRead(found: readonly SlotRequest[], next: Rank | undefined): void {
    this.#unreadFrom = this.#droppedFrom
    if (next !== undefined) this.dropFrom(next)
    for (const request of found) this.add(request, Infinity)
  }

  #countBefore(rank: Rank): number {
    return this.waiting.findLastIndex((other) => compareRanks(other, rank) < 0) + 1
  }
}

function earlier(rank: Rank, other: Rank | undefined): Rank {
  return other !== undefined && compareRanks(other, rank) < 0 ? other : rank
}
