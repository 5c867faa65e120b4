import { sendTo } from './candidacy.ts'
import { sendClaimHandover } from '../leases/claim-table.ts'
import { committeeOf, electorateOfClaims, holderOf, ownSeat } from '../state/electorate.ts'
import type { Leadership, Successor } from '../state/election-state.ts'
import { flush, enqueueLeaderClaim } from '../state/outbox.ts'
import { clearTimer, ownRecord, send, type Step } from '../state/state.ts'

/** Resigns, voluntarily or after losing the majority. */
export function stepDown(step: Step): void {
  const { state } = step
  const { election } = state
  const { leadership } = election
  if (leadership === undefined) return
  if (state.leaving) election.successor = successorOf(step, leadership)
  endLeadership(step)
  election.claim = { token: leadership.token, held: false, ...electorateOfClaims(state) }
  release(step, [...new Set([...leadership.committee, ...committeeOf(state)])], leadership.token.term)
  enqueueLeaderClaim(step, 'mesh')
  flush(step)
}

/** After stepping down: sends the grants to the committee, and asks a successor to stand at once. */
export function handOver(step: Step, successor: Successor): void {
  // The successor may be leaving too, and another member then wins the next term.
  const members = committeeOf(step.state).flatMap((seat) => holderOf(step.state, seat) ?? [])
  sendClaimHandover(step, successor.token, new Set([successor.peerId, ...members]))
  send(step, successor.peerId, { type: 'handover', token: successor.token, ...electorateOfClaims(step.state) })
}

/** Releases seats from their promises for a term. */
export function release(step: Step, seats: readonly string[], term: number): void {
  for (const seat of seats) sendTo(step, seat, { type: 'release', term })
}

/** Clears the leader state without notifying peers. */
export function endLeadership(step: Step): void {
  const { election } = step.state
  election.leadership = undefined
  if (election.promise?.to === ownRecord(step.state).peerId) election.promise = undefined
  step.review = true
  clearTimer(step, 'beat')
  clearTimer(step, 'lease')
}

/** The member that acknowledged the latest heartbeat is the most likely to be alive and up to date. */
function successorOf({ state }: Step, { committee, acked, token }: Leadership): Successor | undefined {
  let best: { peerId: string; at: number } | undefined
  for (const seat of committee) {
    const peerId = holderOf(state, seat)
    const at = acked.get(seat)?.sentAt
    if (seat === ownSeat(state) || peerId === undefined || at === undefined || !state.links.has(peerId)) continue
    if (best === undefined || at > best.at) best = { peerId, at }
  }
  return best === undefined ? undefined : { peerId: best.peerId, token }
}
