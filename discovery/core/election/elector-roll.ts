import { electorateOfClaims, holderOf, isSameElectorate } from '../state/electorate.ts'
import type { ElectorateProblem } from '../state/effect.ts'
import type { Roll, RollCall, RollEntry } from '../state/election-messages.ts'
import type { Elector } from '../state/election-state.ts'
import { persist } from '../state/persist.ts'
import { MAX_ELECTORS, type PersistedVotes, type Quorum } from '../state/quorum.ts'
import { setTimer, clearTimer, emit, ownRecord, send, type CoreState, type Step } from '../state/state.ts'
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
export function restoreVotes(step: Step, elector: Elector, quorum: Quorum, votes: PersistedVotes | undefined): void {
  const { state, now } = step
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
export function reviewRoll(step: Step, elector: Elector, quorum: Quorum): void {
  const { state } = step
  if (elector.settled || elector.pendingWrite !== undefined) return
  for (const [name, { peerId }] of elector.heard) if (holderOf(state, name) !== peerId) elector.heard.delete(name)
  if (quorum.electors === undefined) reconsider(step, elector)
  elector.roll ??= joinRoll(step, elector, quorum)
  if (elector.roll !== undefined && !elector.roll.includes(ownRecord(state).name)) {
    clearTimer(step, 'election')
    return
  }
  if (elector.roll !== undefined) settle(step, elector, elector.roll)
  if (elector.pendingWrite !== undefined) return
  if (state.timers.has('election')) sendRollCalls(step, elector)
  else callRoll(step, elector)
}

/**
 * Starts a roll call round. With a declared size, a roll is proposed only between rounds, so that a surplus of roots
 * that start together is detected.
 */
export function callRoll(step: Step, elector: Elector): void {
  const { state, now } = step
  const beganAt = elector.awakeAt - state.profile.lease
  if (elector.roll === undefined && now >= beganAt + state.profile.heartbeat) proposeRoll(step, elector)
  if (elector.pendingWrite !== undefined) return
  elector.asked.clear()
  reportProblem(step, elector, 'incomplete', sendRollCalls(step, elector))
  setTimer(step, 'election', now + state.profile.heartbeat)
}

/** Sends this round's remaining roll calls. Returns the names of the electors that have not agreed. */
function sendRollCalls(step: Step, elector: Elector): readonly string[] {
  const { state } = step
  const { name, inc } = ownRecord(state)
  const { roll, asked } = elector
  const missing = roll?.filter((other) => other !== name && !agrees(elector, other, roll)) ?? []
  const peers = roll === undefined ? rootLinks(state) : missing.flatMap((other) => holderOf(state, other) ?? [])
  for (const peerId of peers) {
    if (asked.has(peerId) || !state.links.has(peerId)) continue
    asked.add(peerId)
    send(step, peerId, { type: 'rollcall', inc, ...entryOf(state, elector), ...electorateOfClaims(state) })
  }
  return missing
}

/** Records the sender's roll entry and replies with this root's. */
export function onRollCall(step: Step, from: string, { inc, electorate, ...entry }: RollCall): void {
  const { state } = step
  const { elector } = state
  const ours = electorateOfClaims(state)
  const answer = { type: 'roll', inc, ...ours } as const
  if (!isSameElectorate(step, from, electorate, ours.electorate) || elector === undefined) {
    send(step, from, { ...answer, roll: null, settled: false, term: 0 })
    return
  }
  note(step, from, entry)
  send(step, from, { ...answer, ...entryOf(state, elector) })
}

export function onRoll(step: Step, from: string, { inc, electorate, ...entry }: Roll): void {
  const { state } = step
  if (!isSameElectorate(step, from, electorate, electorateOfClaims(state).electorate)) return
  if (inc === ownRecord(state).inc) note(step, from, entry)
}

/** Records a roll entry. It came over this incarnation's connection, so it is newer than any lost vote. */
function note(step: Step, from: string, { roll, settled, term }: RollEntry): void {
  const { elector, registry } = step.state
  const record = registry.get(from)
  if (elector === undefined || elector.settled || record === undefined || record.parent !== undefined) return
  if (holderOf(step.state, record.name) !== from) return
  if (elector.heard.size >= 4 * MAX_ELECTORS && !elector.heard.has(record.name)) return
  elector.heard.set(record.name, { peerId: from, roll, settled, term })
  step.review = true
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
  step: Step,
  elector: Elector,
  problem: ElectorateProblem,
  names: readonly string[],
): void {
  const { state, now } = step
  // An incomplete electorate is normal at start-up.
  if (problem === 'incomplete' && now < elector.awakeAt - state.profile.lease + state.profile.joinWait) return
  const told = `${problem} ${names.join(' ')}`
  if (elector.lastReported === told) return
  elector.lastReported = told
  emit(step, { type: 'electorate', problem, names })
}

/** With a declared size: adopts another elector's roll, preferring a settled one. */
function joinRoll(step: Step, elector: Elector, { size }: Quorum): readonly string[] | undefined {
  const { name } = ownRecord(step.state)
  const heard = [...elector.heard]
  const settled = heard.find(([, other]) => other.settled && other.roll?.length === size)?.[1].roll
  const roll = settled ?? heard.find(([, other]) => other.roll?.length === size && other.roll.includes(name))?.[1].roll
  if (roll === undefined || roll === null) return undefined
  if (!roll.includes(name)) return roll
  agree(step, elector, roll)
  return undefined
}

/** With a declared size and no roll: proposes the roots present, if their number matches. */
function proposeRoll(step: Step, elector: Elector): void {
  const { name } = ownRecord(step.state)
  const size = step.state.quorum?.size
  const there = new Set([name])
  for (const [other, { roll }] of elector.heard) if (roll === null) there.add(other)
  const names = [...there].toSorted(compareStrings)
  if (names.length === size) agree(step, elector, names)
  else if (size !== undefined && names.length > size) reportProblem(step, elector, 'crowded', names)
}

/**
 * Abandons a roll if one of its members has settled on another. Conflicting unsettled rolls mean more electors than
 * declared, which an operator must resolve.
 */
function reconsider(step: Step, elector: Elector): void {
  const { roll } = elector
  if (roll === undefined) return
  const others = roll.flatMap((name) => elector.heard.get(name) ?? [])
  const odd = others.filter((other) => other.roll !== null && !sameStrings(other.roll, roll))
  if (odd.some(({ settled }) => settled)) elector.roll = undefined
  else if (odd.length > 0) {
    const all = new Set([...roll, ...odd.flatMap((other) => other.roll ?? [])])
    reportProblem(step, elector, 'crowded', [...all].toSorted(compareStrings))
  }
}

function agree(step: Step, elector: Elector, roll: readonly string[]): void {
  persist(step, elector, { roll, settled: false, term: elector.floor, candidate: null }, { do: 'agree' })
}

function settle(step: Step, elector: Elector, roll: readonly string[]): void {
  const { state } = step
  const { name } = ownRecord(state)
  if (holderOf(state, name) !== ownRecord(state).peerId) return
  let term = Math.max(elector.floor, state.election.term)
  for (const other of roll) {
    if (other === name) continue
    if (!agrees(elector, other, roll)) return
    term = Math.max(term, elector.heard.get(other)?.term ?? 0)
  }
  persist(step, elector, { roll, settled: true, term, candidate: null }, { do: 'settle' })
}

function agrees({ heard }: Elector, name: string, roll: readonly string[]): boolean {
  const theirs = heard.get(name)?.roll
  return theirs !== undefined && theirs !== null && sameStrings(theirs, roll)
}
