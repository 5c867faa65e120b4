import type { Election } from './election-state.ts'
import type { Message } from './messages.ts'

/*
 * Terms start at 1 again when all machines have lost their files. So that fencing tokens do not, their terms add an
 * offset: the wall clock in milliseconds at the last founding, or start of all roots. An election takes longer than a millisecond, so a later mesh
 * starts above all terms of an earlier one. A later
 * clock counts only if its machine has seen a higher offset.
 *
 * The offset travels beside the term, because voters accept only small jumps of terms. Every actor keeps the
 * highest that it has seen. An arbiter keeps the one that it was elected with, which its voters know and none exceeds.
 */

/** The bounds of an offset: the years 2004 and 10889. A clock outside them counts as the nearer one. */
const MIN_TERM_OFFSET = 2 ** 40
export const MAX_TERM_OFFSET = 2 ** 48

/** The elections that an earlier mesh is taken to have had, if the clock is behind its start. */
const MAX_EARLIER_TERMS = 100_000

/** The wall clock, unless that was set back since an earlier mesh with this offset began. */
export function clockAfter(keptOffset: number, wallClock: number): number {
  return wallClock > keptOffset ? wallClock : keptOffset + MAX_EARLIER_TERMS
}

/** Lifts a mesh above one that this machine has seen since, as while it was cut off. The arbiter is then elected again. */
export function passKeptOffset(election: Election, now: number): void {
  if (election.term > 0 && election.offset < election.keptOffset) takeClock(election, now)
}

/** Puts the next terms above those of every earlier mesh, also of one that this root has never heard of. */
export function takeClock(election: Election, now: number): void {
  if (election.wallClockAhead === undefined) return
  const clock = Math.max(Math.floor(now + election.wallClockAhead), MIN_TERM_OFFSET)
  raiseTermOffset(election, Math.min(clock, MAX_TERM_OFFSET))
}

export function raiseTermOffset(election: Election, offset = 0): void {
  election.offset = Math.max(election.offset, offset)
}

/** Adds this actor's offset to a message. The failure detector's messages are frequent, and carry no term. */
export function withTermOffset<M extends Message>({ offset }: Election, message: M): M {
  return offset === 0 || 'seq' in message ? message : { ...message, offset }
}
