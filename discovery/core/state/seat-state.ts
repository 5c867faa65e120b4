import type { ProfileName } from '../../records/profile.ts'
import type { SeatAdvert } from '../../records/record.ts'
import type { Heartbeat, Vote } from './election-messages.ts'
import type { Roll } from './roll.ts'

/** One incarnation of a root. */
export interface Incarnation {
  readonly peerId: string
  readonly inc: number
}

/** The content of a seat's file. It is flushed to disk before any message that depends on it is sent. */
export interface StoredSeat {
  readonly id: string
  /** New votes are allowed only in higher terms. */
  readonly term: number
  /** The highest term offset seen. */
  readonly offset: number
  /** The root that got the seat's last promise, and the profile of that promise. */
  readonly boundTo?: (Incarnation & { readonly profile: ProfileName }) | undefined
  readonly roll?: Roll | undefined
}

export function isOwnLoneRoll({ id, roll }: StoredSeat): boolean {
  return roll?.isLone === true && roll.seats[0]?.id === id
}

/** Whether a root has made a promise only to itself, in a mesh of one machine. No other relies on that file. */
export function isPrivate(stored: StoredSeat, peerId: string): boolean {
  return stored.boundTo?.peerId === peerId && (stored.roll === undefined || isOwnLoneRoll(stored))
}

/** The outcome of an attempt to take the seat. */
export interface FoundSeat {
  readonly stored: StoredSeat
  /** Counts the seat's holders from 1, if this root has taken it. Otherwise 0. */
  readonly turn: number
  /** The root that has the seat, or had it until now. */
  readonly holder?: string | undefined
  /** Whether that root has certainly ended. */
  readonly hasEnded?: boolean | undefined
}

export interface SeatOptions {
  readonly found: FoundSeat
  /** Asks the file system whether this root still has the seat. Absent for a seat in memory, whose id is the peer id. */
  readonly isHeld?: (() => boolean) | undefined
}

/** What the option `join` leads to. */
export interface Seeds {
  /** Each address, or a name without one. `peerId` is the root that has this address itself, if it has answered. */
  readonly addresses: readonly { readonly address: string; readonly peerId: string | undefined }[]
  /** Whether the seeds are meant to name all electors, rather than one or two hosts. */
  readonly nameAll: boolean
  /** Whether a name may only be late in listing this root. */
  readonly mayBeLate: boolean
  /** Whether a name may be only an alias of one or two hosts. */
  readonly mayBeAlias?: boolean | undefined
  /** When the oldest of these answers was asked for, on the core's clock. Absent if nothing was looked up. */
  readonly askedAt?: number | undefined
}

/** A root's part in its machine's seat. */
export class SeatState {
  readonly isHeld: SeatOptions['isHeld']
  /** What the root found at its start. */
  readonly found: FoundSeat
  /** What the file held when it was last read or written. */
  stored: StoredSeat
  /** As in `FoundSeat`. */
  turn: number
  holder: string | undefined
  /** Since when the holder has been missing or suspected. */
  vacantSince: number | undefined
  /** When another root last took the seat from this one. */
  lostAt = -Infinity
  /** Whether an attempt to take the seat, or a write, is in progress. */
  isTaking = false
  writing: StoredSeat | undefined
  /** After a failure, the file is left alone until then. */
  retryAt = -Infinity
  /** The receiver of this root's last promise. */
  boundTo: Incarnation | undefined
  /** The requests whose answers wait for a write, by their type. */
  readonly waiting = new Map<string, { readonly from: string; readonly message: Vote | Heartbeat }>()
  /** What this root's record was last asked to say. */
  advert: SeatAdvert

  constructor({ found, isHeld }: SeatOptions, seeds: Seeds | undefined) {
    const { stored, turn } = found
    this.isHeld = isHeld
    this.stored = stored
    this.turn = turn
    this.found = found
    this.advert = { id: stored.id, turn, join: joinOf(seeds) }
  }

  get id(): string {
    return this.stored.id
  }
}

/** What a root says of its option `join`, while that does not name its machine. */
export function joinOf(seeds: Seeds | undefined): SeatAdvert['join'] {
  if (seeds === undefined) return 'none'
  return seeds.mayBeLate ? 'late' : 'others'
}

/** A seat that ends with its root. */
export function seatInMemory(peerId: string): SeatOptions {
  return { found: { stored: { id: peerId, term: 0, offset: 0 }, turn: 1 } }
}
