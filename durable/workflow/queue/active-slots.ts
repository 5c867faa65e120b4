// The slots that are granted and not yet freed. Their counts by tenant and by worker are what the limits bound.
import { choose } from '../../../patterns/service/balancer.ts'
import type { Member } from '../../../patterns/service/member.ts'
import type { TenantQueue } from './tenant-queue.ts'
import type { SlotRequest } from '../format/slot-request.ts'

/** A run goes to its key's owner, which has the row cached, unless the owner has over this many times another worker's load. */
const OWNER_LOAD_FACTOR = 1.5
/** The owner's load is ignored while jobs are this short and each worker has this many, because the keys then spread them well. */
const SHORT_JOB_MS = 200
const MANY_JOBS = 3

export interface ActiveSlot {
  readonly key: string
  readonly id: string
  readonly queue: TenantQueue
  /** The worker's peer id. It is empty for an adopted run that has no driver. */
  readonly peerId: string
  /** When the slot was granted or adopted, by `performance.now()`. */
  readonly since: number
  /** Whether the slot has a token that is not known to be spent. */
  hasToken: boolean
  /** Whether the run is known to be running, and to have spent its token if it had one. */
  hasBegun: boolean
}

export class ActiveSlots {
  readonly byId = new Map<string, ActiveSlot>()
  /** The number of each worker's slots, by peer id. */
  readonly #loads = new Map<string, number>()
  /** A moving average of the time for which a slot is held. */
  #heldMs = 2 * SHORT_JOB_MS

  add({ key, id, queue, peerId, hasToken }: Omit<ActiveSlot, 'since' | 'hasBegun'>): void {
    const slot = { key, id, queue, peerId, since: performance.now(), hasToken, hasBegun: false }
    this.byId.set(slot.id, slot)
    slot.queue.lastGrantAt = slot.since
    this.#count(slot, 1)
  }

  delete(slot: ActiveSlot): void {
    this.byId.delete(slot.id)
    this.#count(slot, -1)
    this.#heldMs += (performance.now() - slot.since - this.#heldMs) / 16
  }

  /** The worker that should get a run, unless all workers are at their capacity. */
  chooseWorker(
    request: SlotRequest,
    workers: readonly Member[],
    capacityOf: (worker: Member) => number,
  ): Member | undefined {
    const loadOf = ({ record }: Member): number => this.#loads.get(record.peerId) ?? 0
    const canReplay = ({ record }: Member): boolean => !request.misfits.includes(record.peerId)
    const withRoom = workers.filter((worker) => loadOf(worker) < capacityOf(worker))
    if (withRoom.length === 0) return undefined
    // A run that only full workers can replay goes to one of them, so that it does not hold up the requests behind it.
    const candidates =
      [withRoom.filter(canReplay), workers.filter(canReplay)].find(({ length }) => length > 0) ?? withRoom
    const leastLoaded = candidates.reduce((a, b) => (loadOf(b) < loadOf(a) ? b : a))
    const owner = choose(workers, request.key)!
    const isSpread = this.#heldMs < SHORT_JOB_MS && this.byId.size >= MANY_JOBS * workers.length
    const isBalanced = isSpread || loadOf(owner) <= OWNER_LOAD_FACTOR * loadOf(leastLoaded)
    return candidates.includes(owner) && isBalanced ? owner : leastLoaded
  }

  #count({ queue, peerId }: ActiveSlot, by: 1 | -1): void {
    const load = (this.#loads.get(peerId) ?? 0) + by
    queue.activeSlots += by
    if (load === 0) this.#loads.delete(peerId)
    else this.#loads.set(peerId, load)
  }
}
