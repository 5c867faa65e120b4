import { sizeOf, subjectOf } from '../registry/fact.ts'
import type { Fact } from '../registry/fact.ts'
import { arm, disarm, ownRecord, send } from './state.ts'
import type { CoreState, Turn } from './state.ts'

/** Who is told: everybody, or only this actor's children. */
export type Audience = 'mesh' | 'children'

/**
 * Batches that a root gathers for its children what they hear from it alone: whoever told it has gathered already, and
 * a child may be waiting for just that. Below a root nothing is gathered any more.
 */
const handDownBatches = 0.2

/**
 * Puts a fact into the next batch; a later one about the same actor replaces it. A fact that others are likely to
 * tell as well may wait up to a batch longer, so that the first one spares the others theirs; one that others wait for
 * only a part of it.
 */
export function tell(turn: Turn, audience: Audience, fact: Fact, batches = 1): void {
  const queue = turn.state.outbox[audience]
  const key = keyOf(fact)
  queue.delete(key)
  queue.set(key, fact)
  if (queue.size > turn.state.limits.queue) {
    for (const oldest of queue.keys()) {
      queue.delete(oldest)
      turn.state.counters.dropped++
      break
    }
  }
  schedule(turn, audience, batches)
}

/** Puts the claim of the arbiter into the next batch. */
export function tellClaim(turn: Turn, audience: Audience): void {
  if (audience === 'mesh') turn.state.outbox.claimToMesh = true
  else turn.state.outbox.claimToChildren = true
  schedule(turn, audience, 1)
}

/**
 * Sends what has gathered: roots gossip, whoever is below one tells its parent, who passes it on. So gossip has to reach
 * the roots alone, and an actor that starts has one neighbour to get to know.
 */
export function flush(turn: Turn): void {
  const { state } = turn
  const { outbox, links } = state
  disarm(turn, 'batch')
  const { parent } = ownRecord(state)
  const claim = state.election.claim ?? null
  // with nobody to hear it a change needs no message: the first sync with a neighbour will bring it
  if (links.size > 0)
    for (const facts of pages(state, outbox.mesh.values(), outbox.claimToMesh && claim !== null)) {
      const message = { type: 'facts', facts, claim } as const
      if (parent === undefined) turn.effects.push({ type: 'publish', message })
      else send(turn, parent, message)
    }
  for (const [key, fact] of outbox.mesh) outbox.children.set(key, fact)
  outbox.claimToChildren ||= outbox.claimToMesh
  outbox.mesh.clear()
  outbox.claimToMesh = false
  handDown(turn)
}

/** Tells the children what has gathered for them. */
export function handDown(turn: Turn): void {
  const { state } = turn
  const { outbox } = state
  disarm(turn, 'handDown')
  const claim = state.election.claim ?? null
  const children = childLinks(state)
  if (children.length > 0)
    for (const facts of pages(state, outbox.children.values(), outbox.claimToChildren && claim !== null))
      for (const child of children) send(turn, child, { type: 'facts', facts, claim })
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

/** A suspicion must not take the place of a record. */
function keyOf(fact: Fact): string {
  return fact.kind === 'suspect' ? `suspect ${subjectOf(fact)}` : subjectOf(fact)
}

/** The own children whose streams are up, those that are hidden included: they have to hear why. */
export function childLinks(state: CoreState): string[] {
  const self = ownRecord(state).peerId
  return [...state.links.keys()].filter((peerId) => state.registry.kept(peerId)?.record.parent === self)
}

function schedule(turn: Turn, audience: Audience, batches: number): void {
  const { state, now } = turn
  const timer = audience === 'mesh' ? 'batch' : 'handDown'
  const gathered = ownRecord(state).parent === undefined ? (audience === 'mesh' ? batches : handDownBatches) : 0
  const at = now + state.profile.batch * gathered
  if ((state.timers.get(timer) ?? Infinity) > at) arm(turn, timer, at)
}
