// The slots that are held, by tenant and by replica.
import { choose } from '../../../patterns/service/balancer.ts'
import type { Member } from '../../../patterns/service/member.ts'
import type { Line } from './tenant-queue.ts'
import type { SlotRequest } from '../format/slot-request.ts'

/** A run goes to its key's usual replica, which has its row cached, unless that has this many times the runs of another. */
const OWNER_LOAD_FACTOR = 1.5
/** It also goes there while jobs are this short, and there are so many for each replica that their keys spread them well. */
const SHORT_JOB_MS = 200
const MANY_JOBS = 3

export interface Holder {
  readonly key: string
  readonly id: string
  readonly line: Line
  /** It is empty if the run has no driver. */
  readonly peerId: string
  /** By `performance.now()`. */
  readonly since: number
  /** Whether it has a token that is not known to be spent. */
  hasToken: boolean
  hasBegun: boolean
}

export class Holders {
  /** By id. */
  readonly all = new Map<string, Holder>()
  /** By peer id. */
  readonly #loads = new Map<string, number>()
  /** A moving average of the time for which a slot is held. */
  #heldMs = 2 * SHORT_JOB_MS

  add(holder: Holder): void {
    this.all.set(holder.id, holder)
    holder.line.heldAt = holder.since
    this.#count(holder, 1)
  }

  delete(holder: Holder): void {
    this.all.delete(holder.id)
    this.#count(holder, -1)
    this.#heldMs += (performance.now() - holder.since - this.#heldMs) / 16
  }

  /** The replica that should get a run, unless all are full. */
  chooseWorker(
    request: SlotRequest,
    workers: readonly Member[],
    roomOf: (worker: Member) => number,
  ): Member | undefined {
    const loadOf = ({ record }: Member): number => this.#loads.get(record.peerId) ?? 0
    const fits = ({ record }: Member): boolean => !request.misfits.includes(record.peerId)
    const withRoom = workers.filter((worker) => loadOf(worker) < roomOf(worker))
    if (withRoom.length === 0) return undefined
    // A run that fits only full replicas waits at one of them, and so holds up no other.
    const able = [withRoom.filter(fits), workers.filter(fits)].find(({ length }) => length > 0) ?? withRoom
    const least = able.reduce((a, b) => (loadOf(b) < loadOf(a) ? b : a))
    const owner = choose(workers, request.key)!
    const isSpread = this.#heldMs < SHORT_JOB_MS && this.all.size >= MANY_JOBS * workers.length
    const isBalanced = isSpread || loadOf(owner) <= OWNER_LOAD_FACTOR * loadOf(least)
    return able.includes(owner) && isBalanced ? owner : least
  }

  #count({ line, peerId }: Holder, by: 1 | -1): void {
    const load = (this.#loads.get(peerId) ?? 0) + by
    line.held += by
    if (load === 0) this.#loads.delete(peerId)
    else this.#loads.set(peerId, load)
  }
}
