import { backoffMs, jitter } from '../../../node/async/backoff.ts'
import { levelFor, SPAN, type Difference } from '../registry/buckets.ts'
import { shouldDeferSync } from './isolation.ts'
import { dialTimeoutOf } from './overload.ts'
import { mergeLeaderClaim } from '../election/follow-leader.ts'
import { sameDigest, sizeOf, subjectOf, type Fact } from '../registry/fact.ts'
import type { Buckets, State } from '../state/messages.ts'
import { pages } from '../state/outbox.ts'
import {
  type CoreState,
  type FactVersion,
  type NeighbourLink,
  ownRecord,
  type Pull,
  send,
  type Step,
} from '../state/state.ts'
import { withTermOffset } from '../state/term-offset.ts'
import { compareVersions } from '../registry/version.ts'

/*
 * A pull repairs differing registries. The puller sends its bucket sums. The peer replies with one page of the
 * differing buckets and the position reached. The puller merges it, sends back the facts that the peer lacks, and
 * requests the next page. The peer keeps no state between pages, so both registries may change meanwhile.
 *
 * This is Dynamo's Merkle tree exchange (DeCandia et al., SOSP 2007), flattened to one level whose width depends on the
 * mesh size.
 */

/** Batch intervals for which a mismatch is attributed to gossip in flight. */
const gossipBatches = 4
/** Batch intervals after which a mismatch is repaired even if the registries keep changing. */
const maxMismatchBatches = 24
/** Batch intervals between pulls from one neighbour. */
const pause = 4
/** The burst allowance of the rate limits, in milliseconds. */
const burst = 1_000

/** Compares a neighbour's piggybacked digest with the local one, and pulls if a mismatch persists. */
export function compare(step: Step, from: string, digest: Pull['digest']): void {
  const { state, now } = step
  const link = state.links.get(from)
  if (link === undefined) return
  const own = state.registry.digest
  if (sameDigest(digest, own)) {
    link.differs = undefined
    link.ahead = undefined
    link.futile = 0
    return
  }
  const { differs } = link
  if (differs === undefined) {
    link.differs = { own, theirs: digest, since: now, first: now }
    return
  }
  const moved = !sameDigest(differs.own, own) || !sameDigest(differs.theirs, digest)
  if (moved) link.differs = { own, theirs: digest, since: now, first: differs.first }
  const { batch } = state.profile
  const lasting = !moved && now - differs.since >= gossipBatches * batch
  if (!lasting && now - differs.first < maxMismatchBatches * batch) return
  startPull(step, from, digest)
}

/** Starts a pull unless a limit prevents it. Returns whether it started. */
export function startPull(step: Step, from: string, digest?: Pull['digest']): boolean {
  const { state, now } = step
  const link = state.links.get(from)
  if (link === undefined || now < link.pullAt) return false
  for (const [peerId, pull] of state.pulls) if (isOver(step, peerId, pull)) state.pulls.delete(peerId)
  // A joining actor pulls from one neighbour at a time, since all would send the same.
  if (state.pulls.has(from) || state.pulls.size >= (state.joined ? state.limits.pulls : 1)) return false
  if (digest !== undefined && shouldDeferSync(step, link, digest)) return false
  const own = state.registry.digest
  const pull: Pull = {
    link,
    digest: digest ?? own,
    position: state.pullFrom,
    deadline: 0,
    answered: false,
    pages: 0,
    news: false,
    theirs: new Map(),
  }
  state.pulls.set(from, pull)
  state.counters.pulls++
  requestPage(step, from, pull)
  return true
}

/** Answers a pull request with one page of the differing buckets. */
export function onBuckets(step: Step, from: string, message: Buckets): void {
  const { state, now } = step
  const link = state.links.get(from)
  mergeLeaderClaim(step, message.claim, from)
  if (link === undefined) return
  const pull = state.pulls.get(from)
  if (pull !== undefined && !isOver(step, from, pull)) {
    // Both sides started a pull. One exchange repairs both.
    if (!pull.answered && ownRecord(state).peerId < from) return
    state.pulls.delete(from)
  }
  const { level, position, sums } = message
  if (sameDigest(message.digest, state.registry.digest)) {
    sendSame(step, from)
    return
  }
  if (isBusy(step, link) || shouldDeferSync(step, link, message.digest)) {
    state.counters.busy++
    sendState(step, from, [], { until: position, differs: none, answer: false })
    return
  }
  const difference = state.registry.compare(level, position, sums)
  const facts: Fact[] = []
  let bytes = 0
  let until = position
  let whole = true
  for (const range of state.registry.difference(position, SPAN, difference, now)) {
    const size = range.facts.reduce((sum, fact) => sum + sizeOf(fact), 0)
    if (facts.length > 0 && !fits(step, facts.length + range.facts.length, bytes + size)) {
      whole = false
      break
    }
    facts.push(...range.facts)
    bytes += size
    until = range.until
  }
  spend(step, link, bytes + sums.length)
  sendState(step, from, facts, { until: whole ? SPAN : until, differs: difference.bits, answer: false })
}

/** The state of a pull after a page. */
export type Progress = 'stray' | 'going on' | 'busy' | 'done'

/** Continues a pull after a page was merged. `news` is whether the page changed the digest. */
export function onPage(step: Step, from: string, message: State, news: boolean): Progress {
  const { state, now } = step
  const pull = state.pulls.get(from)
  if (pull === undefined || isOver(step, from, pull)) return 'stray'
  pull.answered = true
  pull.news ||= news
  pull.deadline = now + dialTimeoutOf(step)
  for (const fact of message.facts) pull.theirs.set(subjectOf(fact), versionOf(fact))
  if (message.more) {
    // An endless page would otherwise exhaust memory.
    if (pull.theirs.size <= state.limits.members + state.limits.tombstones) return 'going on'
    state.pulls.delete(from)
    return 'stray'
  }
  // Only the last page may be empty.
  const empty = message.until < SPAN && message.facts.length === 0
  if (empty || message.until <= pull.position || ++pull.pages > state.limits.pullPages) {
    // The next pull resumes here, because a large registry exceeds one neighbour's rate limit.
    state.pullFrom = pull.position
    pull.news ||= pull.pages > 0
    finish(step, from, pull)
    return 'busy'
  }
  const all = pushMissing(step, from, pull, message)
  pull.theirs.clear()
  pull.position = message.until
  if (message.until < SPAN) {
    requestPage(step, from, pull)
    return 'going on'
  }
  state.pullFrom = 0
  finish(step, from, pull)
  // The other side pulls the rest itself.
  if (!all) send(step, from, { type: 'sync', digest: state.registry.digest, claim: state.election.claim ?? null })
  return 'done'
}

function requestPage(step: Step, from: string, pull: Pull): void {
  const { state, now } = step
  const { registry } = state
  const level = levelFor(Math.max(registry.digest.count, pull.digest.count))
  pull.deadline = now + dialTimeoutOf(step)
  send(step, from, {
    type: 'buckets',
    level,
    position: pull.position,
    sums: registry.sums(level, pull.position),
    digest: registry.digest,
    claim: state.election.claim ?? null,
  })
}

/** Sends back up to a page of facts that the peer lacks in this range. Returns whether all fitted. */
function pushMissing(step: Step, to: string, pull: Pull, { until, differs }: State): boolean {
  const { state, now } = step
  if (differs.length === 0) return true
  const difference: Difference = { level: Math.log2(differs.length * 8), bits: differs }
  const missing: Fact[] = []
  let bytes = 0
  let all = true
  for (const { facts } of state.registry.difference(pull.position, until, difference, now)) {
    for (const fact of facts) {
      const told = pull.theirs.get(subjectOf(fact))
      if (told === undefined ? isDeath(fact) : isSame(told, versionOf(fact))) continue
      bytes += sizeOf(fact)
      if (fits(step, missing.length + 1, bytes)) missing.push(fact)
      else all = false
    }
    if (!all) break
  }
  for (const fact of outdatedAt(step, pull)) {
    bytes += sizeOf(fact)
    if (fits(step, missing.length + 1, bytes)) missing.push(fact)
  }
  pull.news ||= missing.length > 0
  if (missing.length > 0) sendState(step, to, missing, { until, differs: none, answer: true })
  return all
}

/** A peer ignores death notices about actors that it does not know. */
function isDeath(fact: Fact): boolean {
  return fact.kind === 'end' && fact.end.state === 'dead'
}

/** Records that the peer still shows, but whose newer version here has an ancestor that is gone. */
function* outdatedAt({ state }: Step, { theirs }: Pull): Generator<Fact> {
  for (const [peerId, told] of theirs) {
    const kept = state.registry.stored(peerId)
    if (kept === undefined || state.registry.get(peerId) !== undefined) continue
    const fact = { kind: 'record', known: kept } as const
    if (!isSame(told, versionOf(fact))) yield fact
  }
}

/** Backs off after pulls that change nothing, because contradictory records can cause a permanent mismatch. */
function finish(step: Step, from: string, { link, news }: Pull): void {
  const { state, now, rng } = step
  const { batch, sync } = state.profile
  state.pulls.delete(from)
  link.differs = undefined
  link.futile = news ? 0 : link.futile + 1
  link.pullAt = now + jitter(backoffMs(link.futile, batch * pause, sync * 4), rng())
}

function fits({ state }: Step, count: number, bytes: number): boolean {
  return count <= state.limits.pageFacts && bytes <= state.limits.pageBytes
}

function isOver({ state, now }: Step, peerId: string, pull: Pull): boolean {
  return now >= pull.deadline || state.links.get(peerId) !== pull.link
}

/** Whether the per-neighbour or total rate limit is exceeded. */
function isBusy({ state, now }: Step, link: NeighbourLink): boolean {
  return Math.max(link.drainedAt, state.drainedAt) > now + burst
}

function spend({ state, now }: Step, link: NeighbourLink, bytes: number): void {
  const { neighbourBytes, answerBytes } = state.limits
  link.drainedAt = Math.max(now, link.drainedAt) + (bytes / neighbourBytes) * 1_000
  state.drainedAt = Math.max(now, state.drainedAt) + (bytes / answerBytes) * 1_000
}

const none = new Uint8Array(0)

type Rest = Pick<State, 'until' | 'differs' | 'answer'>

/** Sends facts in as many messages as they need; the last one has `more: false`. */
function sendState(step: Step, to: string, facts: readonly Fact[], rest: Rest): void {
  const { digest } = step.state.registry
  const claim = step.state.election.claim ?? null
  let waiting: Fact[] | undefined
  for (const page of pages(step.state, facts, true)) {
    if (waiting !== undefined) sendPage(waiting, true)
    waiting = page
  }
  sendPage(waiting ?? [], false)

  function sendPage(page: Fact[], more: boolean): void {
    send(step, to, { type: 'state', facts: page, claim, digest, more, ...rest })
  }
}

/** The whole registry as one message for a new child; undefined if it does not fit. */
export function initialState(state: CoreState, now: number): State | undefined {
  const { registry, election } = state
  const [page = [], rest] = pages(state, registry.facts(now), false)
  if (rest !== undefined) return undefined
  const { digest } = registry
  const claim = election.claim ?? null
  const whole = { more: false, until: SPAN, differs: none, answer: false }
  return withTermOffset(election, { type: 'state', facts: page, claim, digest, ...whole })
}

/** Replies that the digests match. */
export function sendSame(step: Step, to: string): void {
  sendState(step, to, [], { until: SPAN, differs: none, answer: false })
}

function versionOf(fact: Fact): FactVersion {
  if (fact.kind === 'end') return { inc: fact.end.inc, rev: fact.end.rev, seq: 0, state: fact.end.state }
  if (fact.kind === 'suspect') return { inc: fact.accusation.inc, rev: fact.accusation.rev, seq: 0, state: 'suspect' }
  const { inc, rev, seq } = fact.known.record
  return { inc, rev, seq, state: 'up' }
}

function isSame(a: FactVersion, b: FactVersion): boolean {
  return compareVersions(a, b) === 0 && a.state === b.state
}
