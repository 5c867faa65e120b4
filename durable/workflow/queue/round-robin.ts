import type { SlotRequest } from '../format/slot-request.ts'
import type { Rates } from './rates.ts'
import type { TenantQueue } from './tenant-queue.ts'

/** A tenant's chance to get one slot. `type` names the list of {@link RoundRobin} that it comes from. */
export interface TenantTurn {
  readonly type: 'first' | 'regular' | 'withoutToken'
  readonly queue: TenantQueue
}

/** The order in which tenants get slots. Each set is a FIFO list. */
export class RoundRobin {
  readonly #rates: Rates
  /** The tenants that were waiting at the takeover, and have had no turn since. They come before all others. */
  readonly #first = new Set<TenantQueue>()
  /** The tenants that may be able to use a slot. */
  readonly #regular = new Set<TenantQueue>()
  /** Used instead while the workflow's total rate is exhausted, so that tenants which need a token keep their places. */
  readonly #withoutToken = new Set<TenantQueue>()
  /** The tenants at their `atOnce`. Only {@link predict} uses this list. */
  readonly #blocked = new Set<TenantQueue>()

  constructor(rates: Rates) {
    this.#rates = rates
  }

  /** Gives a tenant with requests the last place, unless it has a place already. */
  add(queue: TenantQueue): void {
    this.#blocked.delete(queue)
    if (queue.waiting.length === 0) return
    this.#regular.add(queue)
    if (this.#rates.isLimited) this.#withoutToken.add(queue)
  }

  addFirst(queue: TenantQueue): void {
    if (queue.lastGrantAt === undefined) this.#first.add(queue)
  }

  markBlocked(queue: TenantQueue): void {
    this.#blocked.add(queue)
  }

  delete(queue: TenantQueue): void {
    for (const list of [this.#first, this.#regular, this.#withoutToken, this.#blocked]) list.delete(queue)
  }

  peek(): TenantTurn | undefined {
    if (!this.#rates.hasToken()) return headOf('withoutToken', this.#withoutToken)
    return headOf('first', this.#first) ?? headOf('regular', this.#regular)
  }

  end(turn: TenantTurn): void {
    this.#roundOf(turn).delete(turn.queue)
    if (turn.type === 'first') this.#first.delete(turn.queue)
  }

  /** Gives a tenant the last place after its turn, if it has further requests. */
  requeue(turn: TenantTurn): void {
    if (turn.queue.waiting.length > 0) this.#roundOf(turn).add(turn.queue)
  }

  /** Yields about `count` requests that are likely to get the next slots. */
  *predict(count: number): Generator<SlotRequest> {
    const heads = [this.#first, this.#regular, this.#blocked].map((list) => list.values().take(count).toArray())
    const queues = new Set(heads.flat())
    const share = Math.ceil(count / queues.size)
    for (const { waiting } of queues) yield* waiting.slice(0, share)
  }

  #roundOf({ type }: TenantTurn): Set<TenantQueue> {
    return type === 'withoutToken' ? this.#withoutToken : this.#regular
  }
}

function headOf(type: TenantTurn['type'], [queue]: ReadonlySet<TenantQueue>): TenantTurn | undefined {
  return queue && { type, queue }
}
