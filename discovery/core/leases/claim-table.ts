import { type Profile, type ProfileName } from '../../records/profile.ts'
import { profileNamed, profileOf } from '../state/peer-profiles.ts'
import { incarnationKey, type Claimant, type Entry, type ClaimTable, type Party } from '../state/claim-state.ts'
import { compareFences, compareTokens, type Fence, type Token } from '../state/token.ts'
import type { Answer, ClaimHandover, Claims, ClaimHolder, ClaimAnswers, ClaimRequest } from '../state/claim-messages.ts'
import { setTimer, setTimerBy, clearTimer, send, type Step } from '../state/state.ts'
import { hasEnoughCallers, noteReplica, notifyVoters, tallyFor } from './tally.ts'

/*
 * The arbiter's side of claims. The claim table is soft state, which a new arbiter rebuilds from renewals. It grants no
 * free name until all leases from earlier arbiters have expired (the grace period of NFSv4, RFC 8881 section 8.4.2,
 * with the leases of Gray and Cheriton, SOSP 1989). By then every holder has renewed or dropped its claim. So nothing
 * is replicated, and successive arbiters cannot grant a name twice, however many electors fail.
 *
 * With mixed profiles, a reply limits the lease to the shortest profile among the electors, and to that of the roll. So
 * a grace period of the roll's profile outlasts the lease.
 */

/** A reply to a claimant. `via` is the next hop, which may be this actor. */
export interface Reply {
  readonly via: string
  readonly message: ClaimAnswers
}

/** Sends the grants to possible successors, unless there are too many. They go on with its grace period. */
export function sendClaimHandover(step: Step, token: Token, peerIds: ReadonlySet<string>): void {
  const { claims, limits, election, profile } = step.state
  const { table } = claims
  if (table === undefined || compareTokens(table.token, token) !== 0) return
  const grants: ClaimHolder[] = []
  for (const { holder } of table.names.values()) {
    if (holder?.fence === undefined) continue
    const { party, id, name, fence, replica } = holder
    grants.push({ actor: party.actor, life: party.life, id, name, fence, round: party.round, replica })
  }
  if (grants.length > limits.handedClaims) return
  const openIn = Math.ceil(Math.max(0, table.openAt - step.now))
  const clearIn = Math.ceil(Math.max(table.clearAt - step.now, election.works === 0 ? 0 : profile.lease))
  const books = { type: 'books', token, grants, released: table.released, openIn, clearIn } as const
  // The last release would skip the rest of the grace period.
  const suitsOlder = openIn === 0 && grants.length <= limits.handedClaimsOfLastRelease
  for (const peerId of peerIds) if (suitsOlder || !election.olderRoots.has(peerId)) send(step, peerId, books)
}

/** Stores a leaving arbiter's grants, in case this actor succeeds it. */
export function onClaimHandover(step: Step, from: string, handover: ClaimHandover): void {
  const { claims, election } = step.state
  const { claim } = election
  if (handover.token.peerId !== from || claim === undefined || compareTokens(claim.token, handover.token) !== 0) return
  claims.inherited = { ...handover, at: step.now }
}

/** Opens a new claim table when this actor has become the arbiter. */
export function reviewClaimTable(step: Step): void {
  const { claims, election } = step.state
  const { table } = claims
  const { leadership, claim } = election
  if (leadership === undefined) {
    // The table can be reused until another arbiter has led.
    if (table === undefined) return
    if (claim !== undefined && compareTokens(claim.token, table.token) > 0) close(step)
    return
  }
  const { token } = leadership
  if (table !== undefined && compareTokens(table.token, token) === 0) return
  if (table !== undefined && table.token.peerId === token.peerId && table.token.inc === token.inc) {
    // Nobody else has led in between, so the table is still complete.
    if (leadership.isContinued || table.token.term + 1 === token.term) {
      table.token = token
      table.offset = leadership.offset
      table.serial = 0
      setTimer(step, 'claimTable', step.now)
      return
    }
  }
  open(step)
}

/** Handles a renewal and returns the replies. */
export function handleRenewal(step: Step, via: string, message: Claims): Reply[] {
  const { state } = step
  const { table } = state.claims
  const { leadership } = state.election
  if (table === undefined || leadership === undefined) return []
  // A newer arbiter granted one of these, so this arbiter is stale.
  if (message.wants.some(({ fence }) => fence !== undefined && compareTokens(fence, table.token) > 0)) return []
  const party = partyOf(step, table, via, message)
  if (party === undefined || message.round <= party.round) return []
  party.round = message.round
  party.expiresAt = expiryOf(step, message.profile)
  party.via = via
  const toNotify = new Set([party])
  const listed = new Set(message.wants.map(({ id }) => id))
  const before = [...party.claims.values()]
  for (const claimant of before) if (!listed.has(claimant.id)) release(step, table, claimant, toNotify)
  for (const want of message.wants) {
    const claimant = party.claims.get(want.id) ?? add(step, table, party, want)
    if (want.fence !== undefined && claimant.fence === undefined && claimant.over === undefined) {
      restoreClaimHolder(table, claimant, want.fence, toNotify)
    }
    const entry = entryOf(table, claimant)
    if (want.replica !== undefined && entry !== undefined) noteReplica(entry, claimant, want.replica, toNotify)
    grantNext(step, table, claimant.name, toNotify)
  }
  setTimerBy(step, 'claimTable', party.expiresAt)
  return answerAll(table, toNotify, leadership.shortest.name)
}

/** Expires leases, and grants the names that waited for the grace period. */
export function sweepClaims(step: Step): Reply[] {
  const { state, now } = step
  const { table } = state.claims
  const { leadership } = state.election
  if (table === undefined || leadership === undefined) return []
  const toNotify = new Set<Party>()
  for (const party of table.parties.values()) if (now >= party.expiresAt) remove(step, table, party, toNotify)
  if (now >= table.openAt) for (const name of table.names.keys()) grantNext(step, table, name, toNotify)
  armNext(step, table)
  return answerAll(table, toNotify, leadership.shortest.name)
}

function open(step: Step): void {
  const { state, now } = step
  const { leadership } = state.election
  if (leadership === undefined) return
  const { token, isFirst } = leadership
  const { inherited } = state.claims
  state.claims.inherited = undefined
  const complete = inherited !== undefined && inherited.token.term + 1 === token.term
  // The further lease leaves time for the work of the last holders to stop.
  const { claimLease, lease } = leadership.longest
  const unknown = isFirst ? { at: now } : { at: now, openIn: lease + claimLease, clearIn: lease }
  const { at, openIn = 0, clearIn = isFirst ? 0 : lease } = complete ? inherited : unknown
  const table: ClaimTable = {
    token,
    offset: leadership.offset,
    openAt: at + openIn,
    clearAt: at + clearIn,
    serial: 0,
    parties: new Map(),
    names: new Map(),
    released: inherited?.released ?? [],
    size: 0,
  }
  state.claims.table = table
  if (complete) for (const grant of inherited.grants) inherit(step, table, grant, leadership.longest)
  if (table.openAt > now) setTimer(step, 'claimTable', table.openAt)
}

/** Adds an inherited grant as if it were renewed now, which outlasts the holder's own lease. */
function inherit(step: Step, table: ClaimTable, grant: ClaimHolder, longest: Profile): void {
  const { actor, life, id, name, fence, round, replica } = grant
  // The holder's root may have left. Its lease is then bounded as in a grace period.
  const profile = profileOf(step.state, actor) ?? longest
  const party = partyOf(step, table, actor, { actor, life, profile: profile.name })
  if (party === undefined) return
  const claimant = add(step, table, party, { id, name, waited: 0 })
  if (claimant.over !== undefined) return
  party.round = round
  claimant.replica = replica
  restoreClaimHolder(table, claimant, fence, new Set())
  setTimerBy(step, 'claimTable', party.expiresAt)
}

function close(step: Step): void {
  step.state.claims.table = undefined
  clearTimer(step, 'claimTable')
}

function partyOf(
  step: Step,
  table: ClaimTable,
  via: string,
  claimant: Pick<Claims, 'actor' | 'life' | 'profile'>,
): Party | undefined {
  const { actor, life } = claimant
  const key = incarnationKey(actor, life)
  const known = table.parties.get(key)
  if (known !== undefined) return known
  if (table.parties.size >= step.state.limits.claims) return undefined
  const party: Party = {
    key,
    actor,
    life,
    via,
    round: -1,
    expiresAt: expiryOf(step, claimant.profile),
    claims: new Map(),
  }
  table.parties.set(key, party)
  return party
}

function add(
  { state, now }: Step,
  table: ClaimTable,
  party: Party,
  { id, name, waited }: Omit<ClaimRequest, 'fence'>,
): Claimant {
  const claimant: Claimant = { id, name, party, since: now - waited, fence: undefined, over: undefined }
  party.claims.set(id, claimant)
  const entry = table.names.get(keyOf(name)) ?? { holder: undefined, queue: [] }
  if (table.size >= state.limits.claims) claimant.over = 'claims'
  else if (entry.queue.length >= state.limits.claimLine) claimant.over = 'claimLine'
  if (claimant.over !== undefined) return claimant
  table.size++
  table.names.set(keyOf(name), entry)
  const behind = entry.queue.findIndex((other) => other.since > claimant.since)
  entry.queue.splice(behind === -1 ? entry.queue.length : behind, 0, claimant)
  return claimant
}

/** Restores a grant from another arbiter. In a conflict the higher fence wins. */
function restoreClaimHolder(table: ClaimTable, claimant: Claimant, fence: Fence, toNotify: Set<Party>): void {
  const entry = table.names.get(keyOf(claimant.name))
  if (entry === undefined) return
  const { holder } = entry
  if (holder?.fence !== undefined && compareFences(fence, holder.fence) <= 0) {
    lose(table, claimant)
    return
  }
  if (holder !== undefined) {
    lose(table, holder)
    toNotify.add(holder.party)
  }
  dequeue(entry, claimant)
  claimant.fence = fence
  entry.holder = claimant
}

/** Grants a free name to the longest waiting claim. */
function grantNext({ state, now }: Step, table: ClaimTable, name: string, toNotify: Set<Party>): void {
  const entry = table.names.get(keyOf(name))
  if (entry === undefined || entry.holder !== undefined) return
  if (entry.queue.length === 0) {
    table.names.delete(keyOf(name))
    return
  }
  // An arbiter that has learnt of a higher offset is about to be elected again, and then has higher tokens.
  if (now < table.openAt || state.election.offset > table.offset) return
  const mayStand = entry.queue[0]!.replica === undefined || hasEnoughCallers(entry)
  const next = entry.queue.find(({ replica }) => mayStand || replica === undefined)
  if (next === undefined) return
  dequeue(entry, next)
  table.serial++
  next.fence = { ...table.token, serial: table.serial, offset: table.offset }
  entry.holder = next
  toNotify.add(next.party)
}

/** A lost claim no longer counts towards limits. It is reported until its actor stops listing it. */
function lose(table: ClaimTable, claimant: Claimant): void {
  vacate(table, claimant)
  claimant.over = 'lost'
  claimant.fence = undefined
}

/** Drops a claim that its actor no longer lists, and frees its voters. */
function release(step: Step, table: ClaimTable, claimant: Claimant, toNotify: Set<Party>): void {
  const entry = entryOf(table, claimant)
  const fence = claimant.replica?.asks?.fence
  if (entry !== undefined && fence !== undefined) {
    table.released = [...table.released, fence].slice(-step.state.limits.releases)
    notifyVoters(entry, toNotify)
  }
  drop(step, table, claimant, toNotify)
}

function drop(step: Step, table: ClaimTable, claimant: Claimant, toNotify: Set<Party>): void {
  claimant.party.claims.delete(claimant.id)
  if (claimant.over !== undefined) return
  vacate(table, claimant)
  grantNext(step, table, claimant.name, toNotify)
}

function remove(step: Step, table: ClaimTable, party: Party, toNotify: Set<Party>): void {
  table.parties.delete(party.key)
  for (const claimant of party.claims.values()) drop(step, table, claimant, toNotify)
  toNotify.delete(party)
}

function vacate(table: ClaimTable, claimant: Claimant): void {
  table.size--
  const entry = table.names.get(keyOf(claimant.name))
  if (entry === undefined) return
  if (entry.holder === claimant) entry.holder = undefined
  else dequeue(entry, claimant)
}

function dequeue({ queue }: Entry, claimant: Claimant): void {
  const at = queue.indexOf(claimant)
  if (at !== -1) queue.splice(at, 1)
}

/** Undefined for a claim that was lost or refused. */
function entryOf(table: ClaimTable, { name, over }: Claimant): Entry | undefined {
  return over === undefined ? table.names.get(keyOf(name)) : undefined
}

function answerAll(table: ClaimTable, parties: ReadonlySet<Party>, profile: ProfileName): Reply[] {
  return [...parties].map((party) => answer(table, party, profile))
}

function answer(table: ClaimTable, party: Party, profile: ProfileName): Reply {
  const answers = [...party.claims.values()].map((claimant): Answer => {
    const { id, fence, over } = claimant
    const holder = table.names.get(keyOf(claimant.name))?.holder?.party.actor ?? null
    if (over === 'lost') return { id, outcome: over, holder }
    if (over !== undefined) return { id, outcome: 'full', limit: over }
    return fence === undefined ? { id, outcome: 'waits', holder } : { id, outcome: 'held', fence }
  })
  const tallies = [...party.claims.values()].flatMap((claimant) => {
    const entry = claimant.replica && entryOf(table, claimant)
    return entry === undefined ? [] : [tallyFor(entry, claimant, table.released)]
  })
  const { via, actor, life, round } = party
  const message = { type: 'granted', actor, life, round, arbiter: table.token, answers, profile } as const
  return { via, message: tallies.length === 0 ? message : { ...message, tallies } }
}

/**
 * When a lease that is renewed now has certainly expired, allowing for a slower clock. It counts with the holder's own
 * profile, because a reply that shortens it may be lost.
 */
function expiryOf({ state, now }: Step, name: ProfileName): number {
  const profile = profileNamed(state, name)
  return now + profile.claimLease + profile.lease / 3
}

function armNext(step: Step, table: ClaimTable): void {
  let next = step.now < table.openAt ? table.openAt : Infinity
  for (const party of table.parties.values()) next = Math.min(next, party.expiresAt)
  if (next < Infinity) setTimer(step, 'claimTable', next)
}

/** Names that differ only in Unicode normalisation are one lock. */
function keyOf(name: string): string {
  return name.normalize()
}
