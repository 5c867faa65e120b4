import { compareRanks, type Rank, type SlotRequest } from '../format/slot-request.ts'

/** Comes before every request. */
export const FIRST_RANK: Rank = { priority: Infinity, ticket: 0, key: '' }

/** The first requests of one tenant, in order. The others are only in the store. */
export class Line {
  readonly tenant: string
  readonly waiting: SlotRequest[] = []
  /** The number of its slots that are held. */
  held = 0
  /** When it last got a slot, by `performance.now()`. */
  heldAt: number | undefined
  /** Set once no replica of 0.5.0 can hand out its slots, to the id of that fence. */
  fence: string | undefined
  /** The requests of all lines, by id. */
  readonly #index: Map<string, SlotRequest>
  /** The store may have further requests from this rank on. */
  #bound: Rank | undefined
  /** The first rank that was left out since the last read has begun. That read may lack it. */
  #leftOut: Rank | undefined

  constructor(tenant: string, index: Map<string, SlotRequest>) {
    this.tenant = tenant
    this.#index = index
  }

  get hasMore(): boolean {
    return this.#bound !== undefined
  }

  /** Whether it waits for its fence, or for a read of its first requests. */
  get isOpening(): boolean {
    return this.fence === undefined || (this.waiting.length === 0 && this.hasMore)
  }

  get isIdle(): boolean {
    return this.held === 0 && this.waiting.length === 0 && !this.hasMore
  }

  /** Keeps a request if it is among the first `capacity`. */
  add(request: SlotRequest, capacity: number): void {
    const { waiting } = this
    if (this.#index.has(request.id)) return
    if (this.#bound !== undefined && compareRanks(request, this.#bound) >= 0) return this.cutAt(request)
    waiting.splice(this.#countBefore(request), 0, request)
    this.#index.set(request.id, request)
    if (waiting.length > capacity) this.cutAt(waiting[capacity]!)
  }

  remove(request: SlotRequest): void {
    // Unlike a splice, a shift moves no items.
    if (this.waiting[0] === request) this.waiting.shift()
    else this.waiting.splice(this.waiting.indexOf(request), 1)
    this.#index.delete(request.id)
  }

  /** Leaves the requests from this rank on to a later read. */
  cutAt(rank: Rank): void {
    this.#bound = earlier(rank, this.#bound)
    this.#leftOut = earlier(rank, this.#leftOut)
    for (const { id } of this.waiting.splice(this.#countBefore(rank))) this.#index.delete(id)
  }

  beginRead(): void {
    this.#leftOut = undefined
  }

  /** Takes the first requests in the store. @param next the one after them, if any */
  endRead(found: readonly SlotRequest[], next: Rank | undefined): void {
    this.#bound = this.#leftOut
    if (next !== undefined) this.cutAt(next)
    for (const request of found) this.add(request, Infinity)
  }

  #countBefore(rank: Rank): number {
    return this.waiting.findLastIndex((other) => compareRanks(other, rank) < 0) + 1
  }
}

function earlier(rank: Rank, other: Rank | undefined): Rank {
  return other !== undefined && compareRanks(other, rank) < 0 ? other : rank
}
