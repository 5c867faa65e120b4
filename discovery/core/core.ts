import { evictOldest } from '../../node/async/bounded.ts'
import { mergeFacts } from './swim/merge.ts'
import * as claims from './leases/claims.ts'
import { dialMoreSeeds, planDials } from './swim/dials.ts'
import type { Effect } from './state/effect.ts'
import * as election from './election/election.ts'
import { onBallotTimer } from './election/candidacy.ts'
import { mergeLeaderClaim } from './election/follow-leader.ts'
import type { VerifiedRecord } from './registry/fact.ts'
import { noteHeard, noteLag } from './swim/health.ts'
import type { Input, TimerName } from './state/input.ts'
import { onClaimHandover } from './leases/claim-table.ts'
import { awaitJoin, onJoining, onJoinTimer, onSearched, reviewJoin } from './swim/joining.ts'
import * as links from './swim/links.ts'
import type { Message } from './state/messages.ts'
import { flush, flushToChildren } from './state/outbox.ts'
import { compare, onBuckets, startPull } from './swim/pull.ts'
import { requestNext, announceLeave, mergeOwnRecord } from './swim/own-record.ts'
import { mergeRoll } from './election/learn-roll.ts'
import { hasRetired, onDismissed } from './election/retire.ts'
import { onSeatFound, reviewAdvert, saveSeat } from './election/seat.ts'
import { indexRoot } from './state/machines.ts'
import * as probes from './swim/probes.ts'
import { onProbe, onProbeRequest } from './swim/indirect-probes.ts'
import { onRollCall } from './election/oldest-roots.ts'
import { ownRecord, type CoreState, type Step } from './state/state.ts'
import { passKeptOffset, raiseTermOffset } from './state/term-offset.ts'
import { onReceived, onSuspicionTimer, reviewSuspicions } from './swim/suspicion.ts'
import * as sync from './swim/sync.ts'
import { applyChanges, declareDead, isShutOut, onBanned, onTooOld } from './swim/verdict.ts'
import { onHeartbeat, onPreVote, onVote } from './election/voter.ts'

/**
 * Applies one input to `state` and returns the effects to perform. It is deterministic: the same state, time, random
 * numbers and input always produce the same result.
 *
 * @param now milliseconds on a monotonic clock that keeps running while the process is stopped
 * @param rng returns numbers in [0, 1)
 * @throws TypeError when the first input is not `start`, or a later one is
 * @example
 * ```ts
 * const state = createCore({ profile: profiles.loopback })
 * for (const effect of step(state, performance.now(), Math.random, { type: 'start', own })) perform(effect)
 * ```
 */
export function step(state: CoreState, now: number, rng: () => number, input: Input): Effect[] {
  const current: Step = { state, now, rng, effects: [], review: false }
  if (input.type === 'start') {
    if (state.own !== undefined) throw new TypeError('the core has already been started')
    if (input.wallClock !== undefined) state.election.wallClockAhead = input.wallClock - now
    state.election.keptOffset = input.keptOffset ?? 0
    state.claims.mayHaveRival = input.mayHaveRival === true
    raiseTermOffset(state.election, input.answer?.offset)
    start(current, input)
  } else {
    ownRecord(state)
    election.checkLease(current)
    claims.checkClaims(current)
    dispatch(current, input)
  }
  settle(current)
  return current.effects
}

function start(
  step: Step,
  { own, expectPeers = false, searches = 0, joinWait, resumed = false, answer }: Extract<Input, { type: 'start' }>,
): void {
  const { state, now } = step
  // An earlier process with this peer id may have made a promise that is still in force.
  if (resumed) state.election.awakeAt = now + state.profile.lease
  state.claims.life = own.record.inc
  onOwn(step, own)
  for (const record of state.registry.roots()) {
    state.liveness.rings.add(record.peerId, own.record.peerId)
    indexRoot(state, { type: 'up', record })
  }
  onSeatFound(step, state.seat?.found)
  sync.onSyncTimer(step)
  const root = own.record.parent === undefined
  if (root && !expectPeers) {
    sync.join(step, true)
    return
  }
  state.searches = searches
  if (root) state.joinBy = now + (joinWait ?? state.profile.joinWait)
  if (answer === undefined) awaitJoin(step)
  else sync.applyInitialState(step, answer)
}

function dispatch(step: Step, input: Exclude<Input, { type: 'start' }>): void {
  const { state } = step
  switch (input.type) {
    case 'own':
      onOwn(step, input.own)
      return
    case 'changed':
      requestNext(step)
      return
    case 'peers':
      links.addPeers(step, input.peers)
      return
    case 'remembered':
      state.remembered = input.roots
      step.review = true
      return
    case 'seeds':
      state.election.seeds = input.seeds
      step.review = true
      return
    case 'searched':
      onSearched(step)
      return
    case 'seedMissing':
      state.missingSeeds[input.isMissing ? 'add' : 'delete'](input.seed)
      return
    case 'answered':
      links.onAnswered(step, input.peerId)
      return
    case 'pull':
      startPull(step, input.peerId)
      return
    case 'connected':
      links.onConnected(step, input.peerId, input.isRemote === true)
      return
    case 'movedRemote':
      links.onMovedRemote(step, input.peerId)
      return
    case 'subscribed':
      if (state.links.has(input.peerId)) sync.startSync(step, input.peerId)
      return
    case 'received':
      onReceived(step, input.peerId)
      return
    case 'disconnected':
      links.onDisconnected(step, input.peerId)
      return
    case 'dialled':
      links.onDialled(step, input.peerId, input.outcome)
      return
    case 'lookupFailed':
      onLookupFailed(step, input.peerId)
      return
    case 'childExited':
      onChildExited(step, input.peerId)
      return
    case 'rootExited':
      onRootExited(step, input)
      return
    case 'paused':
      step.state.liveness.paused = new Set(input.peerIds)
      for (const peerId of input.peerIds) step.state.liveness.suspicions.delete(peerId)
      return
    case 'banned':
      onBanned(step, input.peerIds)
      return
    case 'tooOld':
      onTooOld(step, input.record)
      return
    case 'claim':
      claims.onClaim(step, input.id, input.name, input.replicas)
      return
    case 'claimSet':
      claims.onClaimSet(step, input.set, input.names)
      return
    case 'unclaim':
      claims.onUnclaim(step, input.ids)
      return
    case 'message':
      onMessage(step, input.from, input.via, input.message)
      return
    case 'timer':
      noteLag(step, state.timers.get(input.name) ?? step.now)
      state.timers.delete(input.name)
      timers[input.name](step)
      return
    case 'persisted':
      election.onPersisted(step, input.isSaved)
      return
    case 'seatFound':
      onSeatFound(step, input.found)
      return
    case 'reset':
      state.election.isResetDue = state.quorum === undefined
      step.review = true
      return
    case 'arbiterWork':
      state.election.works += input.change
      step.review = true
      return
    case 'leave':
      state.election.retiringSince = input.isUrgent === true ? -Infinity : (state.election.retiringSince ?? step.now)
      step.review = true
  }
}

const timers: Readonly<Record<TimerName, (step: Step) => void>> = {
  batch: flush,
  handDown: flushToChildren,
  sync: sync.onSyncTimer,
  join: (step) => {
    onJoinTimer(step)
    dialMoreSeeds(step)
  },
  links: planDials,
  probe: probes.onProbeTimer,
  suspicion: onSuspicionTimer,
  election: election.onElectionTimer,
  ballot: onBallotTimer,
  beat: election.onHeartbeatTimer,
  lease: election.onLeaseTimer,
  seat: (step) => {
    step.review = true
  },
  claims: claims.onClaimsTimer,
  claimTable: claims.onGrantsTimer,
}

function onMessage(step: Step, from: string, via: 'stream' | 'gossip', message: Message): void {
  if (from === ownRecord(step.state).peerId || isShutOut(step.state, from, message)) return
  noteHeard(step, from)
  raiseTermOffset(step.state.election, message.offset)
  if (message.type === 'facts') {
    mergeLeaderClaim(step, message.claim, via === 'stream' ? from : undefined)
    mergeRoll(step, via === 'stream' ? from : undefined, message)
    if (message.isDismissed === true) onDismissed(step)
    const isNew = step.state.registry.stored(from) === undefined
    mergeFacts(step, from, via, message.facts)
    if (isNew) sync.onChildKnown(step, from)
    if (via === 'stream') onJoining(step, from, message)
    return
  }
  // All other messages are valid only on a neighbour's stream.
  if (via === 'gossip' || !step.state.links.has(from)) return
  switch (message.type) {
    case 'sync':
      sync.onSync(step, from, message)
      return
    case 'buckets':
      onBuckets(step, from, message)
      return
    case 'state':
      sync.onState(step, from, message)
      return
    case 'prevote':
      onPreVote(step, from, message)
      return
    case 'vote':
      onVote(step, from, message)
      return
    case 'prevoted':
    case 'voted':
      election.onBallot(step, from, message)
      return
    case 'beat':
      onHeartbeat(step, from, message)
      return
    case 'beaten':
      election.onHeartbeatAck(step, from, message)
      return
    case 'release':
      election.onRelease(step, from, message)
      return
    case 'handover':
      election.onHandover(step, from, message)
      return
    case 'rollcall':
      onRollCall(step, from, message)
      return
    case 'probe':
      onProbe(step, from, message)
      compare(step, from, message.digest)
      return
    case 'ack':
      probes.onAck(step, from, message)
      compare(step, from, message.digest)
      return
    case 'probeRequest':
      onProbeRequest(step, from, message)
      return
    case 'nack':
      probes.onNack(step, from, message)
      return
    case 'claims':
      claims.onClaims(step, from, message)
      return
    case 'granted':
      claims.onClaimAnswers(step, message)
      return
    case 'books':
      onClaimHandover(step, from, message)
  }
}

function onOwn(step: Step, own: VerifiedRecord): void {
  const changes = mergeOwnRecord(step, own)
  if (changes === undefined) return
  applyChanges(step, changes)
  if (own.record.status === 'left') announceLeave(step, own)
}

/** A parent sees its child's exit directly, so no suspicion is needed. */
function onChildExited(step: Step, peerId: string): void {
  const { state } = step
  state.exited.add(peerId)
  evictOldest(state.exited, state.limits.exited)
  claims.onClaimantExited(step, peerId)
  const known = state.registry.stored(peerId)
  if (known !== undefined) declareDead(step, known.record)
}

function onRootExited(step: Step, { peerId, inc }: Extract<Input, { type: 'rootExited' }>): void {
  const { exitedRoots, limits } = step.state
  step.state.election.view.missing.delete(peerId)
  exitedRoots.set(peerId, inc)
  evictOldest(exitedRoots, limits.exited)
  claims.sendLastRenewal(step, peerId, inc)
  step.review = true
}

/** An unreachable root may be dead or partitioned, so it is verified by a dial. */
function onLookupFailed(step: Step, peerId: string): void {
  const { state } = step
  const record = state.registry.get(peerId)
  const own = ownRecord(state)
  // A linked peer is alive, whatever made the call fail.
  if (record === undefined || state.links.has(peerId) || peerId === own.peerId) return
  // Only its parent declares a child dead.
  if (record.parent === undefined && own.parent === undefined) links.verify(step, record)
}

/** Announces this actor's end, once the election can do without it. Until then, look-ups skip it. */
function reviewLeave(step: Step, hasWantedRoll: boolean): void {
  const { state } = step
  const { retiringSince } = state.election
  if (retiringSince === undefined || state.leaving) return
  if (hasRetired(step, retiringSince, hasWantedRoll)) {
    election.leaveElection(step)
    state.leaving = true
    step.review = true
    requestNext(step, 'left')
  } else if ((state.signing ?? ownRecord(state)).status === 'up') requestNext(step, 'leaving')
}

/** Updates derived state once, at the end of a step. */
function settle(step: Step): void {
  reviewJoin(step)
  if (step.state.joined) passKeptOffset(step.state.election, step.now)
  // Winning or abandoning an election requires another review.
  for (let round = 0; step.review && round < 6; round++) {
    step.review = false
    links.reviewLinks(step)
    reviewSuspicions(step)
    probes.reviewProbes(step)
    reviewLeave(step, election.reviewElection(step))
    if (!step.state.leaving && reviewAdvert(step.state)) requestNext(step)
  }
  saveSeat(step)
  const before = step.state.arbiter
  election.reviewArbiter(step)
  const { arbiter } = step.state
  claims.reviewClaims(step, arbiter !== null && arbiter !== before)
}
