// The shapes of a roll and of a seat, in messages and in files.
import * as v from '../../../node/input/shapes.ts'
import { isProfileName } from '../../records/profile.ts'
import { recordLimits } from '../../records/record.ts'
import { MAX_SEAT_ADDRESSES } from './machines.ts'
import type { Roll } from './roll.ts'
import type { StoredSeat } from './seat-state.ts'
import { MAX_TERM_OFFSET } from './term-offset.ts'

/** The machines that can found a mesh together. @limit Internal */
export const MAX_FOUNDERS = 256

/** A field that may be absent or null. */
export function maybe<T>(shape: v.Shape<T>): v.Shape<T | undefined> {
  return v.map(v.nullish(shape), (read) => read ?? undefined)
}

const profile = v.matching('a profile', isProfileName)
export const seatId: v.Shape<string> = v.text(1, recordLimits.nameBytes)
const seats = v.list(
  v.object({
    id: seatId,
    name: v.text(1, recordLimits.nameBytes),
    at: v.list(v.text(1, recordLimits.addrBytes), MAX_SEAT_ADDRESSES),
  }),
  MAX_FOUNDERS,
  1,
)

export const rollShape: v.Shape<Roll> = v.object({
  term: v.count,
  serial: v.count,
  seats,
  before: maybe(seats),
  isFounding: maybe(v.boolean),
  isLone: maybe(v.boolean),
  isNamed: v.boolean,
  profile,
  electorate: maybe(seatId),
})

export const storedSeatShape: v.Shape<StoredSeat> = v.object({
  id: seatId,
  term: v.count,
  offset: v.integer(0, MAX_TERM_OFFSET),
  boundTo: maybe(v.object({ peerId: v.string, inc: v.count, profile })),
  roll: maybe(rollShape),
})
