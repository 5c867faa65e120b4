import type { ProfileName } from '../../records/profile.ts'

/** The machines that an arbiter wants as its electors. @limit Discovery */
export const MAX_SEATS = 5

/** An elector: a machine or, with declared electors, a name. */
export interface Seat {
  /** Random, so that a machine that has lost its file is another seat. */
  readonly id: string
  /** The name of one of its roots. */
  readonly name: string
  /** The addresses of its port. */
  readonly at: readonly string[]
}

/** Orders rolls. `term` is that of the arbiter that wrote it, with its offset. `serial` counts its changes. */
export interface RollVersion {
  readonly term: number
  readonly serial: number
}

/** The electors of the arbiter: Raft's configuration, or the voting configuration of Elasticsearch. */
export interface Roll extends RollVersion {
  readonly seats: readonly Seat[]
  /** During a change, the seats that it replaces (Raft's joint consensus). */
  readonly before?: readonly Seat[] | undefined
  /** The roll of a founding, which needs all of its seats until they have stored it. */
  readonly isFounding?: boolean | undefined
  /** Founded by one machine that has met no other yet. It yields to any other roll, and its founder drops it at a restart. */
  readonly isLone?: boolean | undefined
  /** Whether only machines that the seeds name get seats. New pods, which know only the seeds, then miss no elector. */
  readonly isNamed: boolean
  /** No claim has a longer lease than this profile's. */
  readonly profile: ProfileName
  /** The id of a declared electorate. */
  readonly electorate?: string | undefined
}

/** All seats that have a say. */
export function seatsOf(roll: Roll | undefined): readonly Seat[] {
  if (roll?.before === undefined) return roll?.seats ?? []
  return [...roll.seats, ...roll.before.filter(({ id }) => !roll.seats.some((seat) => seat.id === id))]
}

export function hasSeat(roll: Roll | undefined, id: string | undefined): boolean {
  return seatsOf(roll).some((seat) => seat.id === id)
}

/** Whether the seats that say yes are enough to elect an arbiter, to sustain it, or to make a change final. */
export function isQuorum({ seats, before, isFounding }: Roll, says: (id: string) => boolean): boolean {
  const isMajority = (all: readonly Seat[]): boolean => 2 * all.filter(({ id }) => says(id)).length > all.length
  if (isFounding === true) return seats.every(({ id }) => says(id))
  return isMajority(seats) && (before === undefined || isMajority(before))
}

/** Whether a roll replaces another. */
export function isNewer(roll: Roll | undefined, other: Roll | undefined): boolean {
  if (roll === undefined || other === undefined) return roll !== undefined
  if (Boolean(roll.isLone) !== Boolean(other.isLone)) return other.isLone === true
  return compareRolls(roll, other) > 0
}

export function compareRolls(a: RollVersion, b: RollVersion): number {
  return a.term - b.term || a.serial - b.serial
}

export function isSameRoll(a: RollVersion, b: RollVersion | undefined): boolean {
  return b !== undefined && compareRolls(a, b) === 0
}

export function versionOf(roll: Roll | undefined): RollVersion | undefined {
  return roll && { term: roll.term, serial: roll.serial }
}
