import { evictOldest } from '../../node/async/bounded.ts'
import { mergeFacts } from './swim/merge.ts'
import * as claims from './leases/claims.ts'
import { dialMoreSeeds, planDials } from './swim/dials.ts'
import type { Effect } from './state/effect.ts'
import * as election from './election/election.ts'
import { mergeLeaderClaim, reviewRival } from './election/follow-leader.ts'
import type { VerifiedRecord } from './registry/fact.ts'
import { noteHeard, noteLag } from './swim/health.ts'
import type { Input, TimerName } from './state/input.ts'
import { onClaimHandover, reviewGracePeriod } from './leases/claim-table.ts'
import { awaitJoin, onJoining, onJoinTimer, onSearched, reviewJoin } from './swim/joining.ts'
import * as links from './swim/links.ts'
import type { Message } from './state/messages.ts'
import { flush, flushToChildren } from './state/outbox.ts'
import { askOlderRoots } from './state/peer-profiles.ts'
import { compare, onBuckets, startPull } from './swim/pull.ts'
import { requestNext, announceLeave, mergeOwnRecord } from './swim/own-record.ts'
import { onPersisted, onPersistFailed } from './election/persisted.ts'
import * as probes from './swim/probes.ts'
import { onProbe, onProbeRequest } from './swim/indirect-probes.ts'
import { onRoll, onRollCall, restoreVotes } from './election/elector-roll.ts'
import { ownRecord, type CoreState, type Turn } from './state/state.ts'
import { passKeptOffset, raiseTermOffset } from './state/term-offset.ts'
import { onReceived, onSuspicionTimer, reviewSuspicions } from './swim/suspicion.ts'
import * as sync from './swim/sync.ts'
import { applyChanges, declareDead, onBanned } from './swim/verdict.ts'
import { onPreVote, onVote } from './election/voter.ts'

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
  const turn: Turn = { state, now, rng, effects: [], review: false }
  if (input.type === 'start') {
    if (state.own !== undefined) throw new TypeError('the core has already been started')
    if (input.wallClock !== undefined) state.election.wallClockAhead = input.wallClock - now
    state.election.keptOffset = input.keptOffset ?? 0
    state.claims.mayHaveRival = input.mayHaveRival === true
    raiseTermOffset(state.election, (input.votes ?? input.answer)?.offset)
    start(turn, input)
  } else {
    ownRecord(state)
    election.checkLease(turn)
    claims.checkClaims(turn)
    dispatch(turn, input)
  }
  settle(turn)
  return turn.effects
}

function start(
  turn: Turn,
  {
    own,
    expectPeers = false,
    searches = 0,
    joinWait,
    votes,
    resumed = false,
    answer,
  }: Extract<Input, { type: 'start' }>,
): void {
  const { state, now } = turn
  // An earlier process with this peer id may have made a promise that is still in force.
  if (resumed) state.election.awakeAt = now + state.profile.lease
  state.claims.life = own.record.inc
  onOwn(turn, own)
  for (const { peerId } of state.registry.roots()) state.liveness.rings.add(peerId, own.record.peerId)
  if (state.elector !== undefined && state.quorum !== undefined) restoreVotes(turn, state.elector, state.quorum, votes)
  sync.onSyncTimer(turn)
  const root = own.record.parent === undefined
  if (root && !expectPeers) {
    sync.join(turn, true)
    return
  }
  state.searches = searches
  if (root) state.joinBy = now + (joinWait ?? state.profile.joinWait)
  if (answer === undefined) awaitJoin(turn)
  else sync.applyInitialState(turn, answer)
}

function dispatch(turn: Turn, input: Exclude<Input, { type: 'start' }>): void {
  const { state } = turn
  switch (input.type) {
    case 'own':
      onOwn(turn, input.own)
      return
    case 'changed':
      requestNext(turn)
      return
    case 'peers':
      links.addPeers(turn, input.peers)
      return
    case 'searched':
      onSearched(turn)
      return
    case 'seedMissing':
      state.missingSeeds[input.isMissing ? 'add' : 'delete'](input.seed)
      return
    case 'answered':
      links.onAnswered(turn, input.peerId)
      return
    case 'pull':
      startPull(turn, input.peerId)
      return
    case 'connected':
      links.onConnected(turn, input.peerId, input.isRemote === true)
      return
    case 'movedRemote':
      links.onMovedRemote(turn, input.peerId)
      return
    case 'subscribed':
      if (state.links.has(input.peerId)) sync.startSync(turn, input.peerId)
      return
    case 'received':
      onReceived(turn, input.peerId)
      return
    case 'disconnected':
      links.onDisconnected(turn, input.peerId)
      return
    case 'dialled':
      links.onDialled(turn, input.peerId, input.outcome)
      return
    case 'lookupFailed':
      onLookupFailed(turn, input.peerId)
      return
    case 'childExited':
      onChildExited(turn, input.peerId)
      return
    case 'rootExited':
      onRootExited(turn, input)
      return
    case 'profile':
      onProfile(turn, input)
      return
    case 'paused':
      turn.state.liveness.paused = new Set(input.peerIds)
      for (const peerId of input.peerIds) turn.state.liveness.suspicions.delete(peerId)
      return
    case 'banned':
      onBanned(turn, input.peerIds)
      return
    case 'claim':
      claims.onClaim(turn, input.id, input.name, input.replicas)
      return
    case 'unclaim':
      claims.onUnclaim(turn, input.ids)
      return
    case 'message':
      onMessage(turn, input.from, input.via, input.message)
      return
    case 'timer':
      noteLag(turn, state.timers.get(input.name) ?? turn.now)
      state.timers.delete(input.name)
      timers[input.name](turn)
      return
    case 'persisted':
      onPersisted(turn, input.id)
      return
    case 'persistFailed':
      onPersistFailed(turn, input.id)
      return
    case 'leave':
      leave(turn)
  }
}

const timers: Readonly<Record<TimerName, (turn: Turn) => void>> = {
  batch: flush,
  handDown: flushToChildren,
  sync: sync.onSyncTimer,
  join: (turn) => {
    onJoinTimer(turn)
    dialMoreSeeds(turn)
  },
  links: planDials,
  probe: probes.onProbeTimer,
  suspicion: onSuspicionTimer,
  election: election.onElectionTimer,
  ballot: election.onBallotTimer,
  beat: election.onHeartbeatTimer,
  lease: election.onLeaseTimer,
  claims: claims.onClaimsTimer,
  claimTable: claims.onGrantsTimer,
}

function onMessage(turn: Turn, from: string, via: 'stream' | 'gossip', message: Message): void {
  if (from === ownRecord(turn.state).peerId) return
  noteHeard(turn, from)
  raiseTermOffset(turn.state.election, message.offset)
  if (message.type === 'facts') {
    mergeLeaderClaim(turn, message.claim, via === 'stream' ? from : undefined)
    const isNew = turn.state.registry.stored(from) === undefined
    mergeFacts(turn, from, via, message.facts)
    if (isNew) sync.onChildKnown(turn, from)
    if (via === 'stream') onJoining(turn, from, message)
    return
  }
  // All other messages are valid only on a neighbour's stream.
  if (via === 'gossip' || !turn.state.links.has(from)) return
  switch (message.type) {
    case 'sync':
      sync.onSync(turn, from, message)
      return
    case 'buckets':
      onBuckets(turn, from, message)
      return
    case 'state':
      sync.onState(turn, from, message)
      return
    case 'prevote':
      onPreVote(turn, from, message)
      return
    case 'vote':
      onVote(turn, from, message)
      return
    case 'prevoted':
    case 'voted':
      election.onBallot(turn, from, message)
      return
    case 'beat':
      election.onHeartbeat(turn, from, message)
      return
    case 'beaten':
      election.onHeartbeatAck(turn, from, message)
      return
    case 'release':
      election.onRelease(turn, from, message)
      return
    case 'handover':
      election.onHandover(turn, from, message)
      return
    case 'rollcall':
      onRollCall(turn, from, message)
      return
    case 'roll':
      onRoll(turn, from, message)
      return
    case 'probe':
      onProbe(turn, from, message)
      compare(turn, from, message.digest)
      return
    case 'ack':
      probes.onAck(turn, from, message)
      compare(turn, from, message.digest)
      return
    case 'probeRequest':
      onProbeRequest(turn, from, message)
      return
    case 'nack':
      probes.onNack(turn, from, message)
      return
    case 'claims':
      claims.onClaims(turn, from, message)
      return
    case 'granted':
      claims.onClaimAnswers(turn, message)
      return
    case 'books':
      onClaimHandover(turn, from, message)
  }
}

function onOwn(turn: Turn, own: VerifiedRecord): void {
  const changes = mergeOwnRecord(turn, own)
  if (changes === undefined) return
  applyChanges(turn, changes)
  if (own.record.status === 'left') announceLeave(turn, own)
}

function onProfile(turn: Turn, { peerId, inc, profile }: Extract<Input, { type: 'profile' }>): void {
  const root = turn.state.olderRoots.get(peerId)
  if (root?.inc !== inc) return
  root.profile = profile
  reviewGracePeriod(turn)
}

/** A parent sees its child's exit directly, so no suspicion is needed. */
function onChildExited(turn: Turn, peerId: string): void {
  const { state } = turn
  state.exited.add(peerId)
  evictOldest(state.exited, state.limits.exited)
  claims.onClaimantExited(turn, peerId)
  const known = state.registry.stored(peerId)
  if (known !== undefined) declareDead(turn, known.record)
}

function onRootExited(turn: Turn, { peerId, inc }: Extract<Input, { type: 'rootExited' }>): void {
  const { exitedRoots, limits } = turn.state
  turn.state.election.view.missing.delete(peerId)
  exitedRoots.set(peerId, inc)
  evictOldest(exitedRoots, limits.exited)
  claims.sendLastRenewal(turn, peerId, inc)
  turn.review = true
}

/** An unreachable root may be dead or partitioned, so it is verified by a dial. */
function onLookupFailed(turn: Turn, peerId: string): void {
  const { state } = turn
  const record = state.registry.get(peerId)
  const own = ownRecord(state)
  // A linked peer is alive, whatever made the call fail.
  if (record === undefined || state.links.has(peerId) || peerId === own.peerId) return
  // Only its parent declares a child dead.
  if (record.parent === undefined && own.parent === undefined) links.verify(turn, record)
}

function leave(turn: Turn): void {
  const { state } = turn
  if (state.leaving) return
  state.leaving = true
  turn.review = true
  requestNext(turn, 'left')
}

/** Updates derived state once, at the end of a step. */
function settle(turn: Turn): void {
  reviewJoin(turn)
  if (turn.state.joined) passKeptOffset(turn.state.election, turn.now)
  reviewRival(turn)
  // Winning or abandoning an election requires another review.
  for (let round = 0; turn.review && round < 4; round++) {
    turn.review = false
    links.reviewLinks(turn)
    askOlderRoots(turn)
    reviewSuspicions(turn)
    probes.reviewProbes(turn)
    election.reviewElection(turn)
  }
  const before = turn.state.arbiter
  election.reviewArbiter(turn)
  const { arbiter } = turn.state
  claims.reviewClaims(turn, arbiter !== null && arbiter !== before)
}
