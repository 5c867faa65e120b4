import type { ElectorateProblem } from './effect.ts'
import { holderOf, stayersOf } from './machines.ts'
import { hashOfRoll } from './quorum.ts'
import { hasSeat, isQuorum, seatsOf } from './roll.ts'
import { emit, ownRecord, type CoreState, type Moment, type Step } from './state.ts'

/** The roots of a seated machine that keep a link to the seat's holder, to take over from it. */
const HEIRS = 3

/** Only roots that have joined and have not left take part in elections. */
export function takesPart(state: CoreState): boolean {
  return ownRecord(state).parent === undefined && state.joined && !state.leaving
}

/** Whether enough electors are in the mesh to elect an arbiter. */
export function seesQuorum(state: CoreState): boolean {
  const { roll } = state.election
  return roll !== undefined && isQuorum(roll, (id) => holderOf(state, id) !== undefined)
}

/** The roots that would take this machine's seat from its holder, in that order. */
export function heirsOf(state: CoreState): string[] {
  if (state.seat === undefined) return []
  const holder = holderOf(state, state.seat.id)?.peerId
  return stayersOf(state, state.seat.id).flatMap(({ peerId }) => (peerId === holder ? [] : [peerId]))
}

/** The roots that this root needs links to for elections. */
export function electorsToLink({ state, now }: Moment): readonly string[] {
  const { election, seat, registry } = state
  const { roll, leadership, founders, beaten, hasCommittee } = election
  const { peerId, parent } = ownRecord(state)
  if (parent !== undefined) return []
  const ids = [...founders, ...(leadership?.nominees ?? []), ...seatsOf(leadership?.roll).map(({ id }) => id)]
  const committee = hasCommittee ? registry.oldestRoots().map((root) => root.peerId) : []
  const peers = committee.includes(peerId) ? committee : []
  if (beaten !== undefined && now < beaten.until) peers.push(beaten.by)
  if (seat !== undefined && hasSeat(roll, seat.id)) {
    const heirs = heirsOf(state).slice(0, HEIRS)
    if (seat.turn > 0) ids.push(...seatsOf(roll).map(({ id }) => id))
    if (seat.turn > 0) peers.push(...heirs)
    if (heirs.includes(peerId)) ids.push(seat.id)
  }
  return [...peers, ...ids.flatMap((id) => holderOf(state, id)?.peerId ?? [])].filter((other) => other !== peerId)
}

/** The electorate id in votes. With a declared size, the last release also compares a hash of the electors' names. */
export function electorateOfVotes({ quorum, election }: CoreState): { electorate?: string } {
  if (quorum === undefined) return {}
  const names = quorum.electors === undefined ? election.roll?.seats.map(({ name }) => name).sort() : undefined
  return { electorate: names === undefined ? quorum.name : `${quorum.name}:${hashOfRoll(names)}` }
}

/** The electorate id in leader claims and rolls. */
export function electorateOfClaims({ quorum }: CoreState): { electorate?: string } {
  return quorum === undefined ? {} : { electorate: quorum.name }
}

/** Whether a message is from this root's electorate. Mismatches are counted, and reported once per peer. */
export function isSameElectorate(step: Step, from: string | undefined, theirs: string | undefined): boolean {
  const { state } = step
  const ours = state.quorum?.name
  if (theirs === ours || (ours !== undefined && theirs?.startsWith(`${ours}:`) === true)) return true
  const { foreignPeers } = state.election
  state.counters.foreignVotes++
  if (from !== undefined && !foreignPeers.has(from) && foreignPeers.size < state.limits.foreignPeers) {
    foreignPeers.add(from)
    emit(step, { type: 'electorate', problem: 'differs', names: [state.registry.get(from)?.name ?? from] })
  }
  return false
}

/** Reports a problem of declared electors once. */
export function reportProblem(step: Step, problem: ElectorateProblem, names: readonly string[]): void {
  const told = `${problem} ${names.join(' ')}`
  if (step.state.election.lastReported === told) return
  step.state.election.lastReported = told
  emit(step, { type: 'electorate', problem, names })
}
