import { startPreVote, withdraw } from './candidacy.ts'
import { electorateOfClaims, isSameElectorate, promised, promiseTo } from '../state/electorate.ts'
import { endLeadership, release } from './step-down.ts'
import { enqueueLeaderClaim } from '../state/outbox.ts'
import { outweighs } from './partition-weight.ts'
import { ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import { raiseTerm } from './terms.ts'
import { compareLeaderClaims, compareTokens, type LeaderClaim, type Token } from '../state/token.ts'

/**
 * Accepts a higher leader claim, stepping down if necessary, and ignores a lower one.
 *
 * When a partition heals, the larger side's arbiter answers the smaller side's higher claim by running in a still
 * higher term. Its followers wait one lease for that, so they do not switch twice.
 *
 * @param from the neighbour that sent the claim; a stale arbiter is sent the newer one
 */
export function mergeLeaderClaim(step: Step, claim: LeaderClaim | null, from?: string): void {
  if (claim === null) return
  const { state } = step
  const { election } = state
  const { token } = claim
  if (!isSameElectorate(step, from, claim.electorate, electorateOfClaims(state).electorate)) return
  if (!mayLead(state, token)) {
    state.counters.foreignVotes++
    return
  }
  if (!raiseTerm(step, token.term)) return
  const previous = election.claim
  const order = previous === undefined ? 1 : compareLeaderClaims(claim, previous)
  if (order < 0 && claim.held && from === token.peerId && previous !== undefined) {
    send(step, from, { type: 'facts', facts: [], claim: previous })
  }
  if (order <= 0) return
  if (previous !== undefined && previous.held && claim.held && compareTokens(token, previous.token) === 0) {
    // The same arbiter has updated its standing.
    if (election.leadership !== undefined) return
    election.claim = claim
    enqueueLeaderClaim(step, 'children')
    return
  }
  if (previous !== undefined && defersRival(step, previous, claim)) return
  follow(step, claim)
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
  election.rival = undefined
  step.review = true
  enqueueLeaderClaim(step, 'children')
  if (mine && claim.held) enqueueLeaderClaim(step, 'mesh')
  const { leadership, candidacy } = election
  if (leadership !== undefined) {
    endLeadership(step)
    // Release the followers so that they can acknowledge the new arbiter at once.
    release(step, leadership.committee, leadership.token.term)
  }
  if (candidacy !== undefined && (candidacy.phase === 'asking' || candidacy.term <= token.term)) {
    withdraw(step, candidacy)
  }
  if (held) {
    election.quietUntil = now + state.profile.lease
    // A promise to another arbiter stays in force, because its lease depends on it.
    if (!promised(step, token.peerId)) promiseTo(step, token.peerId, token.term)
  } else if (election.promise?.to === token.peerId) election.promise = undefined
}

/** Whether to defer a higher claim that is resigned or from a smaller side, while the current arbiter outbids it. */
function defersRival(step: Step, previous: LeaderClaim, claim: LeaderClaim): boolean {
  const { state, now } = step
  const { election } = state
  if (state.quorum !== undefined || arbiterOf(state) === null) return false
  if (claim.token.peerId === previous.token.peerId || (claim.held && !outweighs(previous, claim))) return false
  const known = election.rival
  if (known === undefined || compareLeaderClaims(claim, known.claim) > 0) {
    election.rival = { claim, until: known?.until ?? now + state.profile.lease }
  }
  if (known === undefined || compareTokens(claim.token, known.claim.token) > 0) {
    const { leadership, candidacy } = election
    if (leadership === undefined) send(step, previous.token.peerId, { type: 'facts', facts: [], claim })
    else if (candidacy === undefined) startPreVote(step, leadership.committee)
  }
  return now < (election.rival?.until ?? now)
}

/** Follows the deferred claim if the current arbiter is gone or did not outbid it in time. */
export function reviewRival(step: Step): void {
  const { state, now } = step
  const { rival, claim } = state.election
  if (rival === undefined || (now < rival.until && arbiterOf(state) !== null)) return
  state.election.rival = undefined
  if (claim === undefined || compareLeaderClaims(rival.claim, claim) > 0) follow(step, rival.claim)
}

/** In a declared electorate only electors may lead. */
function mayLead({ registry, elector }: CoreState, { peerId }: Token): boolean {
  const record = registry.get(peerId)
  if (elector?.roll === undefined || record === undefined) return true
  return record.parent === undefined && elector.roll.includes(record.name)
}
