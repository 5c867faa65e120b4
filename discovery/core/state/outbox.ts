import { evictOldest } from '../../../node/async/bounded.ts'
import { sizeOf, subjectOf, type Fact } from '../registry/fact.ts'
import { setTimerBy, clearTimer, ownRecord, send, type CoreState, type Step } from './state.ts'
import { withTermOffset } from './term-offset.ts'

export type Audience = 'mesh' | 'children'

/**
 * A root's delay before forwarding to its children, in batch intervals. It is short because the sender has already
 * batched, and a child may be waiting. Children forward without delay.
 */
const forwardDelay = 0.2

/**
 * Queues a fact for the next batch, replacing an earlier fact about the same actor.
 *
 * @param batches the longest delay in batch intervals. A random one lets the first of many senders suppress the rest
 */
export function enqueue(step: Step, audience: Audience, fact: Fact, batches = 1): void {
  const queue = step.state.outbox[audience]
  const key = keyOf(fact)
  queue.delete(key)
  queue.set(key, fact)
  if (evictOldest(queue, step.state.limits.queue) !== undefined) step.state.counters.dropped++
  schedule(step, audience, batches)
}

/** Adds the leader claim to the next batch. */
export function enqueueLeaderClaim(step: Step, audience: Audience): void {
  if (audience === 'mesh') step.state.outbox.claimToMesh = true
  else step.state.outbox.claimToChildren = true
  schedule(step, audience, 1)
}

/**
 * Sends the batch. Roots gossip it and children send it to their parent. So gossip involves only roots, and a new child
 * needs only one neighbour.
 */
export function flush(step: Step): void {
  const { state } = step
  const { outbox, links } = state
  clearTimer(step, 'batch')
  const { parent } = ownRecord(state)
  const claim = state.election.claim ?? null
  // Without links there is nothing to send: the first sync will carry the changes.
  if (links.size > 0)
    for (const facts of pages(state, outbox.mesh.values(), outbox.claimToMesh && claim !== null)) {
      const message = { type: 'facts', facts, claim } as const
      if (parent === undefined) step.effects.push({ type: 'publish', message: withTermOffset(state.election, message) })
      else send(step, parent, message)
    }
  for (const [key, fact] of outbox.mesh) outbox.children.set(key, fact)
  outbox.claimToChildren ||= outbox.claimToMesh
  outbox.mesh.clear()
  outbox.claimToMesh = false
  flushToChildren(step)
}

/** Sends the children's batch. */
export function flushToChildren(step: Step): void {
  const { state } = step
  const { outbox } = state
  clearTimer(step, 'handDown')
  const claim = state.election.claim ?? null
  const children = childLinks(state)
  if (children.length > 0)
    for (const facts of pages(state, outbox.children.values(), outbox.claimToChildren && claim !== null))
      for (const child of children) send(step, child, { type: 'facts', facts, claim })
  outbox.children.clear()
  outbox.claimToChildren = false
}

/** Splits facts into lists that fit into a message; a single empty one when there are none and `evenEmpty`. */
export function* pages(state: CoreState, facts: Iterable<Fact>, evenEmpty: boolean): Generator<Fact[]> {
  const { pageBytes, pageFacts } = state.limits
  let page: Fact[] = []
  let bytes = 0
  let any = false
  for (const fact of facts) {
    const size = sizeOf(fact)
    if (page.length > 0 && (bytes + size > pageBytes || page.length >= pageFacts)) {
      any = true
      yield page
      page = []
      bytes = 0
    }
    page.push(fact)
    bytes += size
  }
  if (page.length > 0 || (evenEmpty && !any)) yield page
}

/** A suspicion must not replace a queued record. */
function keyOf(fact: Fact): string {
  return fact.kind === 'suspect' ? `suspect ${subjectOf(fact)}` : subjectOf(fact)
}

/** The linked children, including hidden ones, which need to learn why they are hidden. */
export function childLinks(state: CoreState): string[] {
  const self = ownRecord(state).peerId
  return [...state.links.keys()].filter((peerId) => state.registry.stored(peerId)?.record.parent === self)
}

function schedule(step: Step, audience: Audience, batches: number): void {
  const { state, now } = step
  const timer = audience === 'mesh' ? 'batch' : 'handDown'
  const gathered = ownRecord(state).parent === undefined ? (audience === 'mesh' ? batches : forwardDelay) : 0
  setTimerBy(step, timer, now + state.profile.batch * gathered)
}
