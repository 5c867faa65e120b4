import { lifeKey } from '../state/claim-state.ts'
import type { Claimant, Entry, Office, Party } from '../state/claim-state.ts'
import { compareFences, compareTokens } from '../state/token.ts'
import type { Fence, Token } from '../state/token.ts'
import type { Answer, Books, Claims, Grant, Granted, Want } from '../state/claim-messages.ts'
import { arm, disarm, send } from '../state/state.ts'
import type { Turn } from '../state/state.ts'

/*
 * The arbiter's side of claims. The grant table is soft state, which a new arbiter rebuilds from renewals. It grants no
 * free name until all leases from earlier arbiters have expired (the grace period of NFSv4, RFC 8881 section 8.4.2,
 * with the leases of Gray and Cheriton, SOSP 1989). By then every holder has renewed or dropped its claim. So nothing
 * is replicated, and successive arbiters cannot grant a name twice, however many committee members fail.
 */

/** A reply to a claimant. `via` is the next hop, which may be this actor. */
export interface Reply {
  readonly via: string
  readonly message: Granted
}

/** Sends the grants to the successor, unless there are too many or the grace period is still running. */
export function sendBooks(turn: Turn, { peerId, token }: { readonly peerId: string; readonly token: Token }): void {
  const { claims, limits } = turn.state
  const { office } = claims
  if (office === undefined || compareTokens(office.token, token) !== 0 || turn.now < office.openAt) return
  const grants: Grant[] = []
  for (const { holder } of office.names.values()) {
    if (holder?.fence === undefined) continue
    const { party, id, name, fence } = holder
    grants.push({ actor: party.actor, life: party.life, id, name, fence })
  }
  if (grants.length <= limits.handedClaims) send(turn, peerId, { type: 'books', token, grants })
}

/** Stores a leaving arbiter's grants, in case this actor succeeds it. */
export function onBooks(turn: Turn, from: string, books: Books): void {
  const { claims, election } = turn.state
  const { claim } = election
  if (books.token.peerId !== from || claim === undefined || compareTokens(claim.token, books.token) !== 0) return
  claims.inherited = books
}

/** Opens a new grant table when this actor has become the arbiter. */
export function reviewOffice(turn: Turn): void {
  const { claims, election } = turn.state
  const { office } = claims
  const { reign, claim } = election
  if (reign === undefined) {
    // The table can be reused until another arbiter has led.
    if (office === undefined) return
    if (claim !== undefined && compareTokens(claim.token, office.token) > 0) close(turn)
    return
  }
  const { token } = reign
  if (office !== undefined && compareTokens(office.token, token) === 0) return
  if (office !== undefined && office.token.peerId === token.peerId && office.token.inc === token.inc) {
    // The terms are consecutive, so the table is still complete.
    if (office.token.term + 1 === token.term) {
      office.token = token
      office.serial = 0
      arm(turn, 'office', turn.now)
      return
    }
  }
  open(turn)
}

/** Handles a renewal and returns the replies. */
export function takeClaims(turn: Turn, via: string, message: Claims): Reply[] {
  const { state, now } = turn
  const { office } = state.claims
  if (office === undefined || state.election.reign === undefined) return []
  // A newer arbiter granted one of these, so this arbiter is stale.
  if (message.wants.some(({ fence }) => fence !== undefined && compareTokens(fence, office.token) > 0)) return []
  const party = partyOf(turn, office, via, message)
  if (party === undefined || message.round <= party.round) return []
  party.round = message.round
  party.heardAt = now
  party.via = via
  const told = new Set([party])
  const listed = new Set(message.wants.map(({ id }) => id))
  const before = [...party.claims.values()]
  for (const claimant of before) if (!listed.has(claimant.id)) drop(turn, office, claimant, told)
  for (const want of message.wants) {
    const claimant = party.claims.get(want.id) ?? add(turn, office, party, want)
    if (want.fence !== undefined && claimant.fence === undefined && claimant.over === undefined) {
      assertAgain(turn, office, claimant, want.fence, told)
    }
    advance(turn, office, claimant.name, told)
  }
  // An existing timer is due before this lease expires.
  if (!state.timers.has('office')) arm(turn, 'office', expiryOf(turn, party))
  return [...told].map((one) => answer(office, one))
}

/** Expires leases, and grants the names that waited for the grace period. */
export function onOfficeTimer(turn: Turn): Reply[] {
  const { state, now } = turn
  const { office } = state.claims
  if (office === undefined || state.election.reign === undefined) return []
  const told = new Set<Party>()
  for (const party of office.parties.values()) if (now >= expiryOf(turn, party)) remove(turn, office, party, told)
  if (now >= office.openAt) for (const name of office.names.keys()) advance(turn, office, name, told)
  armNext(turn, office)
  return [...told].map((party) => answer(office, party))
}

/** Releases the claims of an actor that has certainly exited. */
export function onCertainEnd(turn: Turn, actor: string): Reply[] {
  const { office } = turn.state.claims
  if (office === undefined || turn.state.election.reign === undefined) return []
  const told = new Set<Party>()
  for (const party of office.parties.values()) {
    if (party.actor !== actor) continue
    for (const claimant of party.claims.values()) drop(turn, office, claimant, told)
    // Ignore its renewals that are still in flight.
    party.round = Number.MAX_SAFE_INTEGER
    told.delete(party)
  }
  return [...told].map((party) => answer(office, party))
}

function open(turn: Turn): void {
  const { state, now } = turn
  const { reign } = state.election
  if (reign === undefined) return
  const { claimLease, lease } = state.profile
  // The first term has no predecessor. Otherwise one that was wrongly declared dead may lead for another lease.
  const first = reign.token.term === 1 && !state.claims.cautious
  const { inherited } = state.claims
  state.claims.inherited = undefined
  const complete = inherited !== undefined && inherited.token.term + 1 === reign.token.term
  const openAt = first || complete ? now : now + claimLease + lease
  const clearAt = first ? now : now + lease
  const { token } = reign
  const office: Office = { token, openAt, clearAt, serial: 0, parties: new Map(), names: new Map(), size: 0 }
  state.claims.office = office
  if (complete) for (const grant of inherited.grants) inherit(turn, office, grant)
  if (openAt > now) arm(turn, 'office', openAt)
}

/** Adds an inherited grant as if it were renewed now, which outlasts the holder's own lease. */
function inherit(turn: Turn, office: Office, { actor, life, id, name, fence }: Grant): void {
  const party = partyOf(turn, office, actor, { actor, life })
  if (party === undefined) return
  const claimant = add(turn, office, party, { id, name, waited: 0 })
  if (claimant.over !== undefined) return
  assertAgain(turn, office, claimant, fence, new Set())
  if (!turn.state.timers.has('office')) arm(turn, 'office', expiryOf(turn, party))
}

function close(turn: Turn): void {
  turn.state.claims.office = undefined
  disarm(turn, 'office')
}

function partyOf(
  turn: Turn,
  office: Office,
  via: string,
  { actor, life }: Pick<Claims, 'actor' | 'life'>,
): Party | undefined {
  const key = lifeKey(actor, life)
  const known = office.parties.get(key)
  if (known !== undefined) return known
  if (office.parties.size >= turn.state.limits.claims) return undefined
  const party: Party = { key, actor, life, via, round: -1, heardAt: turn.now, claims: new Map() }
  office.parties.set(key, party)
  return party
}

function add({ state, now }: Turn, office: Office, party: Party, { id, name, waited }: Omit<Want, 'fence'>): Claimant {
  const claimant: Claimant = { id, name, party, since: now - waited, fence: undefined, over: undefined }
  party.claims.set(id, claimant)
  const entry = office.names.get(keyOf(name)) ?? { holder: undefined, line: [] }
  if (office.size >= state.limits.claims) claimant.over = 'claims'
  else if (entry.line.length >= state.limits.claimLine) claimant.over = 'claimLine'
  if (claimant.over !== undefined) return claimant
  office.size++
  office.names.set(keyOf(name), entry)
  const behind = entry.line.findIndex((other) => other.since > claimant.since)
  entry.line.splice(behind === -1 ? entry.line.length : behind, 0, claimant)
  return claimant
}

/** Restores a grant from another arbiter. In a conflict the higher fence wins. */
function assertAgain(turn: Turn, office: Office, claimant: Claimant, fence: Fence, told: Set<Party>): void {
  const entry = office.names.get(keyOf(claimant.name))
  if (entry === undefined) return
  const { holder } = entry
  if (holder?.fence !== undefined && compareFences(fence, holder.fence) <= 0) {
    lose(office, claimant)
    return
  }
  if (holder !== undefined) {
    lose(office, holder)
    told.add(holder.party)
  }
  leaveLine(entry, claimant)
  claimant.fence = fence
  entry.holder = claimant
}

/** Grants a free name to the longest waiting claim. */
function advance({ now }: Turn, office: Office, name: string, told: Set<Party>): void {
  const entry = office.names.get(keyOf(name))
  if (entry === undefined || entry.holder !== undefined) return
  const [next] = entry.line
  if (next === undefined) {
    office.names.delete(keyOf(name))
    return
  }
  if (now < office.openAt) return
  entry.line.shift()
  office.serial++
  next.fence = { ...office.token, serial: office.serial }
  entry.holder = next
  told.add(next.party)
}

/** A lost claim no longer counts towards limits. It is reported until its actor stops listing it. */
function lose(office: Office, claimant: Claimant): void {
  vacate(office, claimant)
  claimant.over = 'lost'
  claimant.fence = undefined
}

function drop(turn: Turn, office: Office, claimant: Claimant, told: Set<Party>): void {
  claimant.party.claims.delete(claimant.id)
  if (claimant.over !== undefined) return
  vacate(office, claimant)
  advance(turn, office, claimant.name, told)
}

function remove(turn: Turn, office: Office, party: Party, told: Set<Party>): void {
  office.parties.delete(party.key)
  for (const claimant of party.claims.values()) drop(turn, office, claimant, told)
  told.delete(party)
}

function vacate(office: Office, claimant: Claimant): void {
  office.size--
  const entry = office.names.get(keyOf(claimant.name))
  if (entry === undefined) return
  if (entry.holder === claimant) entry.holder = undefined
  else leaveLine(entry, claimant)
}

function leaveLine({ line }: Entry, claimant: Claimant): void {
  const at = line.indexOf(claimant)
  if (at !== -1) line.splice(at, 1)
}

function answer(office: Office, party: Party): Reply {
  const answers = [...party.claims.values()].map((claimant): Answer => {
    const { id, fence, over } = claimant
    const holder = office.names.get(keyOf(claimant.name))?.holder?.party.actor ?? null
    if (over === 'lost') return { id, outcome: over, holder }
    if (over !== undefined) return { id, outcome: 'full', limit: over }
    return fence === undefined ? { id, outcome: 'waits', holder } : { id, outcome: 'held', fence }
  })
  const { via, actor, life, round } = party
  return { via, message: { type: 'granted', actor, life, round, arbiter: office.token, answers } }
}

/** When a silent holder's lease has certainly expired, allowing for a slower clock. */
function expiryOf({ state: { profile } }: Turn, { heardAt }: Party): number {
  return heardAt + profile.claimLease + profile.lease / 3
}

function armNext(turn: Turn, office: Office): void {
  let next = turn.now < office.openAt ? office.openAt : Infinity
  for (const party of office.parties.values()) next = Math.min(next, expiryOf(turn, party))
  if (next < Infinity) arm(turn, 'office', next)
}

/** Names that differ only in Unicode normalisation are one lock. */
function keyOf(name: string): string {
  return name.normalize()
}
