import type { Input } from '../../discovery/core/state/input.ts'
import { isPrivate } from '../../discovery/core/state/seat-state.ts'
import type { FoundSeat, SeatOptions, StoredSeat } from '../../discovery/core/state/seat-state.ts'
import type { SimulatedActor } from './actor.ts'
import type { Place } from './places.ts'
import { between } from './rng.ts'
import type { Rng } from './rng.ts'
import type { VirtualClock } from './virtual-clock.ts'

/** Milliseconds of a write that lasts: mostly few, on a busy disk many. */
const write = { usual: 8, rare: 400, rarely: 0.05 }

/** One life of a root. */
type Holder = Pick<SimulatedActor, 'id' | 'index'>

/** A seat belongs to a machine or, with declared electors, to a name. */
export type SeatOwner = Place | string

interface SeatFile {
  stored: StoredSeat
  /** What outlasts a power cut for certain. */
  flushed: StoredSeat | undefined
  turn: number
  holder: Holder
  /** `unknown` is an end that the system cannot confirm, because it was in another boot or container. */
  process: 'runs' | 'ended' | 'unknown'
}

/**
 * The files of seats, as `discovery/shell/seat-file.ts` and `vote-file.ts` keep them. A write takes its time. One that is
 * under way when its process dies may have happened or not, and one that is under way when the power goes has not.
 */
export class Disks {
  readonly #clock: VirtualClock
  readonly #rng: Rng
  readonly #give: (actor: SimulatedActor, input: Input) => void
  readonly #files = new Map<SeatOwner, SeatFile>()
  readonly #writing = new Map<SimulatedActor, StoredSeat>()
  /** Until when a root's last use of its file lasts. The next one waits for that. */
  readonly #busyUntil = new WeakMap<SimulatedActor, number>()
  readonly #full = new Set<Place>()
  readonly #delays = new Map<Place, number>()
  #seats = 0

  constructor(clock: VirtualClock, rng: Rng, give: (actor: SimulatedActor, input: Input) => void) {
    this.#clock = clock
    this.#rng = rng
    this.#give = give
  }

  /** Everything that is stored. */
  get seats(): StoredSeat[] {
    return Array.from(this.#files.values(), ({ stored }) => stored)
  }

  read(owner: SeatOwner): StoredSeat | undefined {
    return this.#files.get(owner)?.stored
  }

  /** Loses what was kept. */
  wipe(owner: SeatOwner): void {
    this.#files.delete(owner)
    if (typeof owner === 'string') return
    owner.hasMet = false
    owner.keptOffset = 0
  }

  /** Lets writes fail; gives what ends that. */
  fill(place: Place): () => void {
    this.#full.add(place)
    return () => this.#full.delete(place)
  }

  /** Lets every flush take so much longer; gives what ends that. */
  slowDown(place: Place, ms: number): () => void {
    this.#delays.set(place, ms)
    return () => this.#delays.delete(place)
  }

  /** Opens a seat for a root that starts, and takes it if it is free. @param inherited what a missing file begins with */
  open(owner: SeatOwner, holder: Holder, inherited?: Partial<StoredSeat>): SeatOptions {
    const found = this.#files.has(owner) ? this.#take(owner, holder, '') : this.#create(owner, holder, inherited)
    return { found, isHeld: () => this.#files.get(owner)?.holder.index === holder.index }
  }

  /** Takes the machine's seat if the root `from` has it, or none that runs. */
  take(actor: SimulatedActor, from: string): void {
    this.#inTurn(actor, between(this.#rng, 0.1, write.usual), () => {
      const found = this.#take(ownerOf(actor), actor, from)
      this.#clock.after(between(this.#rng, 0.1, 2), () => this.#give(actor, { type: 'seatFound', found }))
    })
  }

  write(actor: SimulatedActor, stored: StoredSeat): void {
    this.#writing.set(actor, stored)
    const most = this.#rng() < write.rarely ? write.rare : write.usual
    const delay = isFlushed(actor, stored) ? (this.#delays.get(actor.place) ?? 0) : 0
    this.#inTurn(actor, between(this.#rng, 0.1, most) + delay, () => {
      this.#writing.delete(actor)
      this.#give(actor, { type: 'persisted', isSaved: this.#store(actor, stored) })
    })
  }

  /** @param isSeen whether the next process of its machine can tell that it has ended */
  onEnd(actor: SimulatedActor, isSeen: boolean): void {
    const writing = this.#writing.get(actor)
    this.#writing.delete(actor)
    if (writing !== undefined && actor.place.up && this.#rng() < 0.5) this.#store(actor, writing)
    const file = this.#fileHeldBy(actor)
    if (file !== undefined) file.process = isSeen || actor.core.quorum !== undefined ? 'ended' : 'unknown'
  }

  /** What was not flushed may be lost. */
  onPowerLoss(place: Place): void {
    const file = this.#files.get(place)
    if (file === undefined) return
    if (file.stored.roll?.isLone === true) file.process = 'ended'
    if (file.stored === file.flushed || this.#rng() < 0.5) return
    if (file.flushed === undefined) this.#files.delete(place)
    else file.stored = file.flushed
  }

  #create(owner: SeatOwner, holder: Holder, inherited: Partial<StoredSeat> | undefined): FoundSeat {
    const stored = { id: `seat${++this.#seats}`, term: 0, offset: 0, ...inherited }
    this.#files.set(owner, { stored, flushed: undefined, turn: 1, holder, process: 'runs' })
    return { stored, turn: 1 }
  }

  #take(owner: SeatOwner, taker: Holder, from: string): FoundSeat {
    const file = this.#files.get(owner)!
    const { stored, holder } = file
    const hasEnded = file.process === 'ended'
    if (!hasEnded && holder.id !== from) return { stored, turn: 0, holder: holder.id }
    // A declared elector's file has a lock, and no turns.
    if (typeof owner !== 'string') file.turn++
    file.holder = taker
    file.process = 'runs'
    return { stored, turn: file.turn, holder: holder.id, hasEnded }
  }

  /** A write fails on a full disk, and when another root has taken the seat. */
  #store(actor: SimulatedActor, stored: StoredSeat): boolean {
    const file = this.#fileHeldBy(actor)
    if (file === undefined || this.#full.has(actor.place)) return false
    file.stored = stored
    if (isFlushed(actor, stored)) file.flushed = stored
    return true
  }

  #fileHeldBy(actor: SimulatedActor): SeatFile | undefined {
    return actor.core.seat?.isHeld?.() === true ? this.#files.get(ownerOf(actor)) : undefined
  }

  #inTurn(actor: SimulatedActor, ms: number, finish: () => void): void {
    const until = Math.max(this.#clock.now, this.#busyUntil.get(actor) ?? 0) + ms
    this.#busyUntil.set(actor, until)
    this.#clock.at(until, () => {
      if (actor.running) finish()
    })
  }
}

export function ownerOf({ core, name, place }: SimulatedActor): SeatOwner {
  return core.quorum === undefined ? place : name
}

/** What a machine has told only itself is not flushed. */
function isFlushed({ id, core }: SimulatedActor, stored: StoredSeat): boolean {
  return core.quorum !== undefined || !isPrivate(stored, id)
}
