import { sendTo } from './candidacy.ts'
import { sendClaimHandover } from '../leases/claim-table.ts'
import { committeeOf, electorateOfClaims, holderOf, ownSeat } from '../state/electorate.ts'
import type { Leadership, Successor } from '../state/election-state.ts'
import { flush, enqueueLeaderClaim } from '../state/outbox.ts'
import { clearTimer, ownRecord, send, type Turn } from '../state/state.ts'

/** Resigns, voluntarily or after losing the majority. */
export function stepDown(turn: Turn): void {
  const { state } = turn
  const { election } = state
  const { leadership } = election
  if (leadership === undefined) return
  if (state.leaving) election.successor = successorOf(turn, leadership)
  endLeadership(turn)
  election.claim = { token: leadership.token, held: false, ...electorateOfClaims(state) }
  release(turn, [...new Set([...leadership.committee, ...committeeOf(state)])], leadership.token.term)
  enqueueLeaderClaim(turn, 'mesh')
  flush(turn)
}

/** After stepping down: sends the grants to the committee, and asks a successor to stand at once. */
export function handOver(turn: Turn, successor: Successor): void {
  // The successor may be leaving too, and another member then wins the next term.
  const members = committeeOf(turn.state).flatMap((seat) => holderOf(turn.state, seat) ?? [])
  sendClaimHandover(turn, successor.token, new Set([successor.peerId, ...members]))
  send(turn, successor.peerId, { type: 'handover', token: successor.token, ...electorateOfClaims(turn.state) })
}

/** Releases seats from their promises for a term. */
export function release(turn: Turn, seats: readonly string[], term: number): void {
  for (const seat of seats) sendTo(turn, seat, { type: 'release', term })
}

/** Clears the leader state without notifying peers. */
export function endLeadership(turn: Turn): void {
  const { election } = turn.state
  election.leadership = undefined
  if (election.promise?.to === ownRecord(turn.state).peerId) election.promise = undefined
  turn.review = true
  clearTimer(turn, 'beat')
  clearTimer(turn, 'lease')
}

/** The member that acknowledged the latest heartbeat is the most likely to be alive and up to date. */
function successorOf({ state }: Turn, { committee, acked, token }: Leadership): Successor | undefined {
  let best: { peerId: string; at: number } | undefined
  for (const seat of committee) {
    const peerId = holderOf(state, seat)
    const at = acked.get(seat)?.sentAt
    if (seat === ownSeat(state) || peerId === undefined || at === undefined || !state.links.has(peerId)) continue
    if (best === undefined || at > best.at) best = { peerId, at }
  }
  return best === undefined ? undefined : { peerId: best.peerId, token }
}
