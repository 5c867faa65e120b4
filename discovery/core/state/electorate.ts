import { hashOfRoll } from './quorum.ts'
import { emit, ownRecord, type CoreState, type Step } from './state.ts'

/*
 * The committee elects the arbiter. In an elastic electorate it is the oldest live roots, and a seat is a peer id. In a
 * declared electorate it is the electors of the roll, and a seat is a name, so it survives a change of peer id.
 */

/** Only roots that have joined and are not leaving take part in elections. */
export function takesPart(state: CoreState): boolean {
  const own = ownRecord(state)
  return own.parent === undefined && own.status === 'up' && state.joined && !state.leaving
}

/** The committee's seats in candidate order; empty while a declared electorate is unsettled. */
export function committeeOf({ registry, elector }: CoreState): readonly string[] {
  if (elector === undefined) return registry.oldestRoots().map(({ peerId }) => peerId)
  return elector.settled && elector.roll !== undefined ? elector.roll : []
}

/** This root's own seat, whether or not the committee has it. */
export function ownSeat(state: CoreState): string {
  const { peerId, name } = ownRecord(state)
  return state.elector === undefined ? peerId : name
}

/** The peer id that holds a seat, if any. */
export function holderOf(state: CoreState, seat: string): string | undefined {
  if (state.elector === undefined) return seat
  let holder: string | undefined
  // The youngest wins, so a restarted elector gets its seat at once.
  for (const record of state.registry.find(seat)) if (record.parent === undefined) holder = record.peerId
  return holder
}

/** The seat that a peer has in a committee. */
export function seatOf(state: CoreState, committee: readonly string[], peerId: string): string | undefined {
  if (state.elector === undefined) return committee.includes(peerId) ? peerId : undefined
  const record = state.registry.get(peerId)
  if (record === undefined || !committee.includes(record.name)) return undefined
  return holderOf(state, record.name) === peerId ? record.name : undefined
}

/** Whether this root sits in a committee. */
export function isMember(state: CoreState, committee: readonly string[]): boolean {
  return seatOf(state, committee, ownRecord(state).peerId) !== undefined
}

/** Whether a peer may be elected by this root. */
export function isEligible(state: CoreState, peerId: string, inc: number): boolean {
  if (state.registry.get(peerId)?.inc !== inc) return false
  return seatOf(state, committeeOf(state), peerId) !== undefined
}

/**
 * The roots that this root needs links to for elections: its fellow committee members, or potential electors while a
 * declared electorate is incomplete. At most 16.
 */
export function electorsToLink(state: CoreState): readonly string[] {
  const { elector, registry, quorum } = state
  const own = ownRecord(state)
  if (own.parent !== undefined) return []
  let seats: readonly string[]
  if (elector === undefined) {
    const { leadership } = state.election
    seats = [...new Set([...committeeOf(state), ...(leadership?.committee ?? [])])]
    if (!seats.includes(own.peerId)) return []
  } else if (elector.roll === undefined) {
    const peers: string[] = []
    for (const { peerId } of registry.roots()) {
      if (peerId !== own.peerId) peers.push(peerId)
      if (peers.length > (quorum?.size ?? 0)) break
    }
    return peers
  } else {
    if (!elector.roll.includes(own.name)) return []
    seats = elector.roll
  }
  return seats.flatMap((seat) => {
    const peerId = holderOf(state, seat)
    return peerId === undefined || peerId === own.peerId ? [] : [peerId]
  })
}

/** The electorate id in votes. Only votes with the same id count together. */
export function electorateOfVotes({ quorum, elector }: CoreState): { electorate?: string } {
  if (quorum === undefined) return {}
  const agreed = quorum.electors === undefined ? elector?.roll : undefined
  return { electorate: agreed === undefined ? quorum.name : `${quorum.name}:${hashOfRoll(agreed)}` }
}

/** The electorate id in leader claims. */
export function electorateOfClaims({ quorum }: CoreState): { electorate?: string } {
  return quorum === undefined ? {} : { electorate: quorum.name }
}

/** Whether a message is from this root's electorate. Mismatches are counted, and reported once per peer. */
export function isSameElectorate(
  step: Step,
  from: string | undefined,
  theirs: string | undefined,
  ours: string | undefined,
) {
  if (theirs === ours) return true
  const { state } = step
  const { foreignPeers } = state.election
  state.counters.foreignVotes++
  if (from !== undefined && !foreignPeers.has(from) && foreignPeers.size < state.limits.foreignPeers) {
    foreignPeers.add(from)
    emit(step, { type: 'electorate', problem: 'differs', names: [state.registry.get(from)?.name ?? from] })
  }
  return false
}

/** Promises not to vote for another candidate for one lease. */
export function promiseTo({ state, now }: Step, to: string, term: number): void {
  state.election.promise = { to, term, until: now + state.profile.lease }
}

/** Whether a vote for this candidate is forbidden, by a promise to another or by the presence of another arbiter. */
export function promised(step: Step, candidate: string): boolean {
  return step.now < boundUntil(step, candidate)
}

/** Until when a vote for this candidate is forbidden; -Infinity when it is not. */
export function boundUntil({ state }: Step, candidate: string): number {
  const { promise, claim, quietUntil, awakeAt, leadership } = state.election
  if (leadership !== undefined) return Infinity
  const binds = (to: string, until: number): boolean => to !== candidate && !isPromiseVoid(state, to, until)
  const byPromise = promise !== undefined && binds(promise.to, promise.until) ? promise.until : -Infinity
  const byArbiter = claim?.held === true && binds(claim.token.peerId, quietUntil) ? quietUntil : -Infinity
  return Math.max(byPromise, byArbiter, state.elector?.awakeAt ?? awakeAt)
}

/**
 * Whether a promise is void, because its receiver has left or its process was seen to exit. A verdict is not enough: an
 * arbiter behind a firewall refuses dials, and may still lead. A promise that began later is to a new incarnation.
 */
function isPromiseVoid(state: CoreState, peerId: string, until: number): boolean {
  const end = state.registry.tombstone(peerId)
  if (end === undefined) return false
  if (end.state === 'left') return true
  const hasExited = state.exitedRoots.get(peerId) === end.inc && !state.links.has(peerId)
  return hasExited && end.at >= until - state.profile.lease
}
