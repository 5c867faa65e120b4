import { sendClaimHandover } from '../leases/claim-table.ts'
import type { Leadership } from '../state/election-state.ts'
import { electorateOfClaims, heirsOf } from '../state/electorate.ts'
import { holderOf } from '../state/machines.ts'
import { flush, enqueueLeaderClaim } from '../state/outbox.ts'
import { MAX_SEATS } from '../state/roll.ts'
import { clearTimer, ownRecord, send, type Step } from '../state/state.ts'
import { membersOf } from './leadership.ts'

/** Resigns, voluntarily or after losing the majority. */
export function stepDown(step: Step): void {
  const { state } = step
  const { election } = state
  const { leadership } = election
  if (leadership === undefined) return
  endLeadership(step, leadership)
  election.claim = { token: leadership.token, held: false, ...electorateOfClaims(state) }
  enqueueLeaderClaim(step, 'mesh')
  flush(step)
}

/** Sends the grants to all who may win the next term, resigns, and asks one elector to stand at once. */
export function handOver(step: Step, leadership: Leadership): void {
  const { state } = step
  const { token } = leadership
  const successor = successorOf(step, leadership)
  const heirs = heirsOf(state).slice(0, MAX_SEATS)
  // The only seat of a roll is elected as soon as it is released, so the grants go first.
  sendClaimHandover(step, token, new Set([...membersOf(state, leadership).values(), ...heirs]))
  stepDown(step)
  if (successor !== undefined) send(step, successor, { type: 'handover', token, ...electorateOfClaims(state) })
}

/** Clears the leader state, and releases the followers from their promises. */
export function endLeadership(step: Step, leadership: Leadership): void {
  const { state } = step
  state.election.leadership = undefined
  state.election.promises.delete(ownRecord(state).peerId)
  step.review = true
  clearTimer(step, 'beat')
  clearTimer(step, 'lease')
  for (const to of membersOf(state, leadership).values())
    send(step, to, { type: 'release', term: leadership.token.term })
}

/** The elector that acknowledged the latest heartbeat is the most likely to be alive and up to date. */
function successorOf({ state }: Step, { roll, acked }: Leadership): string | undefined {
  const heardAt = (id: string): number => acked.get(id)?.sentAt ?? 0
  const latestFirst = roll.seats.toSorted((a, b) => heardAt(b.id) - heardAt(a.id))
  const holders = latestFirst
    .flatMap(({ id }) => holderOf(state, id) ?? [])
    .filter(({ peerId }) => state.links.has(peerId))
  return (holders.find(({ status }) => status === 'up') ?? holders[0])?.peerId
}
