// What the core of the last release needs that today's does not. It goes when that release is below the floor.
import type { Input } from '../../discovery/core/state/input.ts'
import type { Quorum } from '../../discovery/core/state/quorum.ts'
import type { StoredSeat } from '../../discovery/core/state/seat-state.ts'
import { SHORTEST_PROFILE } from '../../discovery/records/profile.ts'

/** What a declared elector of the last release stores. */
export interface OlderVotes {
  readonly roll: readonly string[]
  readonly settled: boolean
  readonly term: number
  readonly offset?: number
}

/** Its effect `persist`. */
export interface OlderWrite {
  readonly id: number
  readonly votes: OlderVotes
}

export function persisted({ id }: OlderWrite): Input {
  return { type: 'persisted', id } as unknown as Input
}

/** The seat that `discovery/shell/vote-file.ts` makes of such votes. */
export function seatFromVotes(votes: OlderVotes, name: string, quorum: Quorum): Partial<StoredSeat> {
  const { roll, settled, term, offset = 0 } = votes
  const profile = SHORTEST_PROFILE.name
  const kept = { term, offset, boundTo: term === 0 ? undefined : { peerId: 'unknown', inc: 0, profile } }
  if (!settled) return kept
  const seats = roll.map((id) => ({ id, name: id, at: [] }))
  return { id: name, ...kept, roll: { term: 0, serial: 0, seats, isNamed: false, profile, electorate: quorum.name } }
}
