import { isSameElectorate } from '../state/electorate.ts'
import { enqueueLeaderClaim } from '../state/outbox.ts'
import { ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import { compareLeaderClaims, type LeaderClaim, type Token } from '../state/token.ts'
import { withdraw } from './candidacy.ts'
import { endLeadership } from './step-down.ts'
import { raiseTerm } from './terms.ts'

/**
 * Accepts a higher leader claim, stepping down if necessary, and ignores a lower one.
 *
 * @param from the neighbour that sent the claim; a stale arbiter is sent the newer one
 */
export function mergeLeaderClaim(step: Step, claim: LeaderClaim | null, from?: string): void {
  if (claim === null) return
  const { token } = claim
  if (!isSameElectorate(step, from, claim.electorate) || !raiseTerm(step, token.term)) return
  const previous = step.state.election.claim
  if (previous === undefined || compareLeaderClaims(claim, previous) > 0) follow(step, claim)
  else if (claim.held && from === token.peerId && compareLeaderClaims(claim, previous) < 0)
    send(step, from, { type: 'facts', facts: [], claim: previous })
}

/** The known arbiter, if it is alive and has not resigned. */
export function arbiterOf({ election, registry }: CoreState): Token | null {
  const { claim } = election
  if (claim?.held !== true) return null
  return registry.get(claim.token.peerId)?.inc === claim.token.inc ? claim.token : null
}

function follow(step: Step, claim: LeaderClaim): void {
  const { state, now } = step
  const { election } = state
  const { token } = claim
  // A claim with this peer id is from an earlier incarnation, and void.
  const mine = token.peerId === ownRecord(state).peerId
  const held = claim.held && !mine
  election.claim = { ...claim, held }
  step.review = true
  enqueueLeaderClaim(step, 'children')
  if (mine && claim.held) enqueueLeaderClaim(step, 'mesh')
  const { leadership, candidacy } = election
  if (leadership !== undefined) endLeadership(step, leadership)
  if (candidacy !== undefined && (candidacy.phase === 'asking' || candidacy.term <= token.term)) {
    withdraw(step, candidacy)
  }
  if (held) election.quietUntil = now + state.profile.lease
  else if ((election.promises.get(token.peerId)?.term ?? Infinity) <= token.term) election.promises.delete(token.peerId)
}
