import { evictOldest } from '../../../node/async/bounded.ts'
import { shorterProfile } from '../../records/profile.ts'
import { profileNamed } from '../state/peer-profiles.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import { incarnationKey, type OwnClaim } from '../state/claim-state.ts'
import type { ClaimLoss } from '../state/effect.ts'
import { sweepClaims, reviewClaimTable, handleRenewal, type Reply } from './claim-table.ts'
import { applyTally, freeVoter, newReplica, stand } from './replicas.ts'
import type { Answer, Claims, ClaimAnswers, ClaimRequest } from '../state/claim-messages.ts'

/*
 * The claimant's side of claims. At every change and periodically, an actor sends the arbiter a renewal that lists all
 * names that it wants or holds. Each renewal replaces earlier ones, so loss, duplication and reordering are harmless.
 * The lease runs from sending the last renewal that an arbiter answered.
 *
 * Renewals go up the tree and replies return along the same route. Another actor's lease ends early only if its
 * exit was seen: by its parent or, for a root, by another root on its machine.
 */

/** The round of a renewal that is sent for an exited actor. It overrides those still in flight. */
const LAST_ROUND = Number.MAX_SAFE_INTEGER

export function onClaim(step: Step, id: number, name: string, replicas: number | undefined): void {
  const replica = replicas === undefined ? undefined : newReplica(step, name, replicas)
  step.state.claims.own.set(id, { id, name, since: step.now, fence: undefined, holder: undefined, replica })
  sendRenewal(step)
}

/** Claims many names with one renewal. */
export function onClaimSet(step: Step, set: string, names: ReadonlyMap<number, string>): void {
  const { claims } = step.state
  claims.hasSets = true
  for (const [id, name] of names)
    claims.own.set(id, { id, name, set, since: step.now, fence: undefined, holder: undefined })
  sendRenewal(step)
}

/** Releases held or waiting claims. */
export function onUnclaim(step: Step, ids: readonly number[]): void {
  const { own, ending } = step.state.claims
  let fewer = false
  for (const id of ids) {
    if (ending.delete(id)) fewer = true
    const claim = own.get(id)
    if (claim === undefined) continue
    if (claim.replica !== undefined) freeVoter(claim.replica.voter, claim.fence)
    lose(step, claim, 'released', null)
    fewer = true
  }
  if (fewer) sendRenewal(step)
}

/** Drops held claims if their lease has expired. Runs before every input, so a process pause cannot be missed. */
export function checkClaims(step: Step): void {
  const { state, now } = step
  const { own, ending } = state.claims
  for (const [id, { until }] of ending) if (now >= until) ending.delete(id)
  for (const claim of own.values()) {
    if (now < expiryOf(state, claim)) continue
    // A renewal that left it out would release it. Without its fence, it displaces no later holder.
    const request = { ...requestOf(step, claim), fence: undefined, waited: 0 }
    ending.set(claim.id, { request, until: now + state.profile.lease })
    lose(step, claim, 'lease', null)
  }
}

/** When the lease of this actor's claims expires. */
export function claimsUntil({ claims, profile }: CoreState): number {
  return claims.ackedAt + (claims.agreed ?? profile).claimLease
}

/** Whether this actor holds a claim at this moment. */
export function holds(state: CoreState, id: number, now: number): boolean {
  const claim = state.claims.own.get(id)
  return claim !== undefined && isGranted(claim) && now < expiryOf(state, claim)
}

/** Whether the arbiter has granted a claim and, with `replicas`, a majority has voted for it. */
export function isGranted({ fence, replica }: OwnClaim): boolean {
  return fence !== undefined && replica?.isBacked !== false
}

/** Infinity while it waits for the arbiter. */
function expiryOf(state: CoreState, { fence, replica }: OwnClaim): number {
  return fence === undefined ? Infinity : Math.min(claimsUntil(state), replica?.until ?? Infinity)
}

/** Sends a renewal if one is due. */
export function onClaimsTimer(step: Step): void {
  if (step.state.claims.own.size === 0) return
  if (step.now >= renewalDue(step.state)) sendRenewal(step)
  else armRenewal(step)
}

/** Reviews the claim table, and sends this actor's claims to a new arbiter. */
export function reviewClaims(step: Step, newArbiter: boolean): void {
  const { own, round, ackedRound } = step.state.claims
  reviewClaimTable(step)
  if (!newArbiter) return
  // Their senders will renew with the new arbiter too.
  step.state.claims.undelivered.clear()
  // A release may have gone to an arbiter that had resigned.
  if (own.size > 0 || ackedRound < round) sendRenewal(step)
}

/** Forwards a renewal towards the arbiter, or handles it as the arbiter. */
export function onClaims(step: Step, from: string, message: Claims): void {
  const { state } = step
  const { claims, limits } = state
  if (!maySpeakFor(step, from, message)) {
    state.counters.dropped++
    return
  }
  const key = incarnationKey(message.actor, message.life)
  const before = claims.routes.get(key)
  // A child that has announced its end has no record any more, but still renews and releases its claims.
  const isBelow = state.registry.stored(from)?.record.parent !== undefined || (before?.via === from && before.isBelow)
  // Reinsert to keep the map in LRU order.
  claims.routes.delete(key)
  claims.routes.set(key, { actor: message.actor, life: message.life, via: from, isBelow })
  evictOldest(claims.routes, limits.claimRoutes)
  forward(step, from, message, isBelow)
}

/** Applies the arbiter's reply, or forwards it to the claimant. */
export function onClaimAnswers(step: Step, message: ClaimAnswers): void {
  const { state } = step
  const { claims } = state
  if (message.actor !== ownRecord(state).peerId) {
    const route = claims.routes.get(incarnationKey(message.actor, message.life))
    if (route !== undefined) send(step, route.via, message)
    return
  }
  const sentAt = claims.sentAt.get(message.round)
  // An overtaken reply could grant a name under the lease of a later arbiter that knows nothing of it.
  if (message.life !== claims.life || sentAt === undefined || sentAt < claims.ackedAt) return
  // Likewise, an arbiter that has a held claim waiting does not know of its grant, and cannot extend its lease.
  if (message.answers.some(({ id, outcome }) => outcome === 'waits' && claims.own.get(id)?.fence !== undefined)) return
  const agreed = shorterProfile(state.profile, profileNamed(state, message.profile))
  // The lease from this reply has already expired.
  if (step.now >= sentAt + agreed.claimLease) return
  claims.ackedAt = sentAt
  claims.ackedRound = message.round
  claims.agreed = agreed
  for (const answer of message.answers) {
    const claim = claims.own.get(answer.id)
    if (claim === undefined) continue
    applyAnswer(step, claim, answer)
    if (claim.replica === undefined || !claims.own.has(claim.id)) continue
    claim.replica.tally = message.tallies?.find(({ id }) => id === claim.id)
    if (claim.replica.tally !== undefined) applyTally(step, claim, claim.replica, claim.replica.tally)
  }
  if (claims.own.size > 0) armRenewal(step)
}

/** Sends queued renewals if the new link is to the arbiter. */
export function onClaimLink(step: Step, peerId: string): void {
  const { claims, arbiter } = step.state
  if (claims.undelivered.size === 0 || arbiter?.peerId !== peerId) return
  for (const message of claims.undelivered.values()) send(step, peerId, message)
  claims.undelivered.clear()
}

/** Releases the claims of a child that has exited. */
export function onClaimantExited(step: Step, peerId: string): void {
  for (const { actor, life, via } of step.state.claims.routes.values())
    if (actor === peerId && via === peerId) sendLastRenewal(step, actor, life)
}

/** Releases the claims of an actor that was seen to exit. Its children may outlive it for a moment, and keep theirs. */
export function sendLastRenewal(step: Step, actor: string, life: number): void {
  const profile = step.state.profile.name
  forward(step, actor, { type: 'claims', actor, life, round: LAST_ROUND, wants: [], profile }, true)
}

export function onGrantsTimer(step: Step): void {
  deliver(step, sweepClaims(step))
}

/** Sends a renewal with all names that this actor wants or holds. */
function sendRenewal(step: Step): void {
  const { state, now } = step
  const { claims, limits } = state
  const { peerId } = ownRecord(state)
  claims.round++
  claims.sentAt.set(claims.round, now)
  claims.sentAt.delete(claims.round - limits.claimRounds)
  claims.isRenewalDue = false
  for (const { replica, fence } of claims.own.values())
    if (replica !== undefined && fence !== undefined)
      replica.asks = { fence, at: Math.floor(now), profile: state.profile.name }
  const listed = [
    ...claims.own.values().map((claim) => requestOf(step, claim)),
    ...claims.ending.values().map(({ request }) => request),
  ]
  const wants = listed.slice(0, limits.claimsPerActor + (claims.hasSets ? limits.setClaimsPerActor : 0))
  if (claims.own.size === 0) clearTimer(step, 'claims')
  else armRenewal(step)
  const { life, round } = claims
  forward(step, peerId, { type: 'claims', actor: peerId, life, round, wants, profile: state.profile.name }, true)
}

function requestOf({ state, now }: Step, { id, name, fence, since, replica }: OwnClaim): ClaimRequest {
  const request = { id, name, fence, waited: Math.round(Math.min(now - since, state.limits.age)) }
  if (replica === undefined) return request
  return { ...request, replica: { replicas: replica.replicas, asks: replica.asks, backs: replica.voter.backs } }
}

/** @param ahead whether this actor is the claimant or its ancestor, rather than a root mistaken for the arbiter */
function forward(step: Step, from: string, message: Claims, ahead: boolean): void {
  const { state } = step
  const { parent, peerId } = ownRecord(state)
  if (parent !== undefined) {
    send(step, parent, message)
  } else if (state.election.leadership !== undefined) {
    reviewClaimTable(step)
    deliver(step, handleRenewal(step, from, message))
  } else if (ahead) {
    const { arbiter } = state
    if (arbiter !== null && arbiter.peerId !== peerId) forwardTo(step, arbiter.peerId, message)
  } else {
    // The sender has the wrong arbiter, so send it the current leader claim.
    send(step, from, { type: 'facts', facts: [], claim: state.election.claim ?? null })
  }
}

function forwardTo(step: Step, arbiter: string, message: Claims): void {
  const { claims, links, limits } = step.state
  claims.passedAt = step.now
  if (links.has(arbiter)) {
    send(step, arbiter, message)
    return
  }
  const key = incarnationKey(message.actor, message.life)
  if (claims.undelivered.size < limits.claimRoutes || claims.undelivered.has(key)) claims.undelivered.set(key, message)
  // The review dials the arbiter.
  step.review = true
}

/**
 * Renewals may come from the actor, its root or within this tree. For an unknown actor any sender is accepted, and any
 * root may report another's exit.
 */
function maySpeakFor({ state: { registry, own } }: Step, from: string, { actor, round, wants }: Claims): boolean {
  const record = registry.stored(actor)?.record
  if (record === undefined || actor === from || record.root === from) return true
  if (round === LAST_ROUND && wants.length === 0 && record.parent === undefined && registry.hasRoot(from)) return true
  return record.root === own?.record.root && registry.stored(from)?.record.root === record.root
}

function deliver(step: Step, replies: readonly Reply[]): void {
  const { peerId } = ownRecord(step.state)
  for (const { via, message } of replies) {
    if (via === peerId) onClaimAnswers(step, message)
    else send(step, via, message)
  }
}

function applyAnswer(step: Step, claim: OwnClaim, answer: Answer): void {
  const { id, name } = claim
  switch (answer.outcome) {
    case 'held':
      if (claim.fence !== undefined) return
      claim.fence = answer.fence
      if (claim.replica === undefined) emit(step, { type: 'claimed', id, name, fence: claim.fence })
      else stand(step, claim.replica)
      return
    case 'waits':
      if (claim.holder === answer.holder) return
      claim.holder = answer.holder
      emit(step, { type: 'claimWaits', id, holder: answer.holder })
      return
    case 'lost':
      lose(step, claim, 'fenced', answer.holder)
      return
    case 'full':
      step.state.claims.own.delete(id)
      emit(step, { type: 'claimRefused', id, limit: answer.limit })
  }
}

function lose(step: Step, { id, name, replica }: OwnClaim, why: ClaimLoss, holder: string | null): void {
  if (replica !== undefined) replica.voter.calledAt = step.now
  step.state.claims.own.delete(id)
  emit(step, { type: 'claimLost', id, name, why, holder })
}

/** Sets the timer for the next renewal or the lease's expiry, whichever is first. */
function armRenewal(step: Step): void {
  const { state } = step
  const until = Math.min(...state.claims.own.values().map((claim) => expiryOf(state, claim)))
  setTimer(step, 'claims', Math.max(step.now, Math.min(renewalDue(state), until)))
}

function renewalDue({ claims, profile }: CoreState): number {
  if (claims.isRenewalDue) return -Infinity
  const { claimRenew } = claims.agreed ?? profile
  // A vote takes three renewals: the holder's, the voter's and the holder's again.
  const hasReplicas = claims.own.values().some(({ replica }) => replica !== undefined)
  return (claims.sentAt.get(claims.round) ?? -Infinity) + (hasReplicas ? claimRenew / 2 : claimRenew)
}

/** The links needed for claims: from the arbiter to roots with claims, and from those roots to the arbiter. */
export function claimLinks({ state, now }: Step): string[] {
  const { claims, election, registry, profile, arbiter } = state
  if (election.leadership === undefined) {
    return arbiter !== null && now < claims.passedAt + profile.claimLease ? [arbiter.peerId] : []
  }
  const roots = new Set<string>()
  for (const { via, claims: kept } of claims.table?.parties.values() ?? []) if (kept.size > 0) roots.add(via)
  return [...roots].filter((via) => registry.get(via)?.parent === undefined)
}
