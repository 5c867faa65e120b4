import { electorateOfClaims, holderOf, isSameElectorate } from '../state/electorate.ts'
import type { ElectorateProblem } from '../state/effect.ts'
import type { Roll, RollCall, RollEntry } from '../state/election-messages.ts'
import type { Elector } from '../state/election-state.ts'
import { persist } from '../state/persist.ts'
import { MAX_ELECTORS, type PersistedVotes, type Quorum } from '../state/quorum.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type CoreState, type Turn } from '../state/state.ts'
import { compareStrings, sameStrings } from '../registry/version.ts'

/*
 * Bootstraps a declared electorate. The roll is the list of the electors' names.
 *
 * An elector without a vote file cannot tell whether it is new or lost its disk. It neither votes nor runs until every
 * other elector has sent it its highest term, and then votes only in higher terms. Any candidate that it voted for is
 * among them and knows that term, unless it lost its disk too. So each elector casts at most one vote per term while
 * fewer than a majority lose their disks at once. Asking only a majority could miss that candidate (Michael et al.,
 * "Recovering Shared Objects Without Stable Storage", DISC 2017). A new electorate must therefore be complete once
 * before it can elect, as with Consul's `bootstrap_expect`.
 *
 * If only a size is declared, the first roots to meet become the electors. Each persists one roll, which is settled
 * when all its members have agreed. So two settled rolls never share an elector.
 */

/** Restores the votes that an earlier process of this elector stored. */
export function restoreVotes(turn: Turn, elector: Elector, quorum: Quorum, votes: PersistedVotes | undefined): void {
  const { state, now } = turn
  elector.awakeAt = now + state.profile.lease
  if (votes === undefined) return
  const { roll, settled, term, candidate } = votes
  const same = quorum.electors === undefined ? roll.length === quorum.size : sameStrings(roll, quorum.electors)
  if (same && roll.includes(ownRecord(state).name)) {
    elector.roll = roll
    elector.settled = settled
    elector.persisted = votes
  }
  elector.floor = term
  state.election.term = Math.max(state.election.term, term)
  state.election.voted = { term, candidate: candidate?.peerId ?? '', inc: candidate?.inc ?? 0 }
}

/** Takes the next step towards a settled roll. */
export function reviewRoll(turn: Turn, elector: Elector, quorum: Quorum): void {
  const { state } = turn
  if (elector.settled || elector.pendingWrite !== undefined) return
  for (const [name, { peerId }] of elector.heard) if (holderOf(state, name) !== peerId) elector.heard.delete(name)
  if (quorum.electors === undefined) reconsider(turn, elector)
  elector.roll ??= joinRoll(turn, elector, quorum)
  if (elector.roll !== undefined && !elector.roll.includes(ownRecord(state).name)) {
    clearTimer(turn, 'election')
    return
  }
  if (elector.roll !== undefined) settle(turn, elector, elector.roll)
  if (elector.pendingWrite !== undefined) return
  if (state.timers.has('election')) sendRollCalls(turn, elector)
  else callRoll(turn, elector)
}

/**
 * Starts a roll call round. With a declared size, a roll is proposed only between rounds, so that a surplus of roots
 * that start together is detected.
 */
export function callRoll(turn: Turn, elector: Elector): void {
  const { state, now } = turn
  const beganAt = elector.awakeAt - state.profile.lease
  if (elector.roll === undefined && now >= beganAt + state.profile.heartbeat) proposeRoll(turn, elector)
  if (elector.pendingWrite !== undefined) return
  elector.asked.clear()
  reportProblem(turn, elector, 'incomplete', sendRollCalls(turn, elector))
  setTimer(turn, 'election', now + state.profile.heartbeat)
}

/** Sends this round's remaining roll calls. Returns the names of the electors that have not agreed. */
function sendRollCalls(turn: Turn, elector: Elector): readonly string[] {
  const { state } = turn
  const { name, inc } = ownRecord(state)
  const { roll, asked } = elector
  const missing = roll?.filter((other) => other !== name && !agrees(elector, other, roll)) ?? []
  const peers = roll === undefined ? rootLinks(state) : missing.flatMap((other) => holderOf(state, other) ?? [])
  for (const peerId of peers) {
    if (asked.has(peerId) || !state.links.has(peerId)) continue
    asked.add(peerId)
    send(turn, peerId, { type: 'rollcall', inc, ...entryOf(state, elector), ...electorateOfClaims(state) })
  }
  return missing
}

/** Records the sender's roll entry and replies with this root's. */
export function onRollCall(turn: Turn, from: string, { inc, electorate, ...entry }: RollCall): void {
  const { state } = turn
  const { elector } = state
  const ours = electorateOfClaims(state)
  const answer = { type: 'roll', inc, ...ours } as const
  if (!isSameElectorate(turn, from, electorate, ours.electorate) || elector === undefined) {
    send(turn, from, { ...answer, roll: null, settled: false, term: 0 })
    return
  }
  note(turn, from, entry)
  send(turn, from, { ...answer, ...entryOf(state, elector) })
}

export function onRoll(turn: Turn, from: string, { inc, electorate, ...entry }: Roll): void {
  const { state } = turn
  if (!isSameElectorate(turn, from, electorate, electorateOfClaims(state).electorate)) return
  if (inc === ownRecord(state).inc) note(turn, from, entry)
}

/** Records a roll entry. It came over this incarnation's connection, so it is newer than any lost vote. */
function note(turn: Turn, from: string, { roll, settled, term }: RollEntry): void {
  const { elector, registry } = turn.state
  const record = registry.get(from)
  if (elector === undefined || elector.settled || record === undefined || record.parent !== undefined) return
  if (holderOf(turn.state, record.name) !== from) return
  if (elector.heard.size >= 4 * MAX_ELECTORS && !elector.heard.has(record.name)) return
  elector.heard.set(record.name, { peerId: from, roll, settled, term })
  turn.review = true
}

function entryOf(state: CoreState, elector: Elector): RollEntry {
  const { election } = state
  const term = Math.max(election.term, elector.floor, election.voted?.term ?? 0)
  const observes = elector.roll !== undefined && !elector.roll.includes(ownRecord(state).name)
  return { roll: elector.roll ?? null, settled: elector.settled || observes, term }
}

function rootLinks({ links, registry }: CoreState): string[] {
  return [...links.keys()].filter((peerId) => registry.hasRoot(peerId))
}

/** Reports an electorate problem once. */
export function reportProblem(
  turn: Turn,
  elector: Elector,
  problem: ElectorateProblem,
  names: readonly string[],
): void {
  const { state, now } = turn
  // An incomplete electorate is normal at start-up.
  if (problem === 'incomplete' && now < elector.awakeAt - state.profile.lease + state.profile.joinWait) return
  const told = `${problem} ${names.join(' ')}`
  if (elector.lastReported === told) return
  elector.lastReported = told
  emit(turn, { type: 'electorate', problem, names })
}

/** With a declared size: adopts another elector's roll, preferring a settled one. */
function joinRoll(turn: Turn, elector: Elector, { size }: Quorum): readonly string[] | undefined {
  const { name } = ownRecord(turn.state)
  const heard = [...elector.heard]
  const settled = heard.find(([, other]) => other.settled && other.roll?.length === size)?.[1].roll
  const roll = settled ?? heard.find(([, other]) => other.roll?.length === size && other.roll.includes(name))?.[1].roll
  if (roll === undefined || roll === null) return undefined
  if (!roll.includes(name)) return roll
  agree(turn, elector, roll)
  return undefined
}

/** With a declared size and no roll: proposes the roots present, if their number matches. */
function proposeRoll(turn: Turn, elector: Elector): void {
  const { name } = ownRecord(turn.state)
  const size = turn.state.quorum?.size
  const there = new Set([name])
  for (const [other, { roll }] of elector.heard) if (roll === null) there.add(other)
  const names = [...there].toSorted(compareStrings)
  if (names.length === size) agree(turn, elector, names)
  else if (size !== undefined && names.length > size) reportProblem(turn, elector, 'crowded', names)
}

/**
 * Abandons a roll if one of its members has settled on another. Conflicting unsettled rolls mean more electors than
 * declared, which an operator must resolve.
 */
function reconsider(turn: Turn, elector: Elector): void {
  const { roll } = elector
  if (roll === undefined) return
  const others = roll.flatMap((name) => elector.heard.get(name) ?? [])
  const odd = others.filter((other) => other.roll !== null && !sameStrings(other.roll, roll))
  if (odd.some(({ settled }) => settled)) elector.roll = undefined
  else if (odd.length > 0) {
    const all = new Set([...roll, ...odd.flatMap((other) => other.roll ?? [])])
    reportProblem(turn, elector, 'crowded', [...all].toSorted(compareStrings))
  }
}

function agree(turn: Turn, elector: Elector, roll: readonly string[]): void {
  persist(turn, elector, { roll, settled: false, term: elector.floor, candidate: null }, { do: 'agree' })
}

function settle(turn: Turn, elector: Elector, roll: readonly string[]): void {
  const { state } = turn
  const { name } = ownRecord(state)
  if (holderOf(state, name) !== ownRecord(state).peerId) return
  let term = Math.max(elector.floor, state.election.term)
  for (const other of roll) {
    if (other === name) continue
    if (!agrees(elector, other, roll)) return
    term = Math.max(term, elector.heard.get(other)?.term ?? 0)
  }
  persist(turn, elector, { roll, settled: true, term, candidate: null }, { do: 'settle' })
}

function agrees({ heard }: Elector, name: string, roll: readonly string[]): boolean {
  const theirs = heard.get(name)?.roll
  return theirs !== undefined && theirs !== null && sameStrings(theirs, roll)
}
