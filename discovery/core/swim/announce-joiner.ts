import type { ActorRecord } from '../../records/record.ts'
import type { Merge } from '../registry/change.ts'
import type { VerifiedRecord } from '../registry/fact.ts'
import { compareVersions } from '../registry/version.ts'
import { enqueue } from '../state/outbox.ts'
import { type CoreState, ownRecord, type Step } from '../state/state.ts'

/*
 * A new root often publishes its record before it has a link, so that the gossip reaches no root. In a large mesh each
 * root would then need a pull to learn of it. So a root that gets the record from the joiner itself gossips it instead.
 */

/** Batch intervals that a seed waits for the joiner's own gossip, and that the joiner's neighbours wait for the seed's. */
const seedDelay = 1
const neighbourDelay = 10

/** Queues the record that a root has sent of itself, if that root is new. */
export function announceJoiner(step: Step, known: VerifiedRecord, { changes }: Merge): void {
  const { state, rng } = step
  const { rings } = state.liveness
  const { peerId, parent, rev } = known.record
  const areRoots = parent === undefined && ownRecord(state).parent === undefined
  const isNew = rev === 0 && changes[0]?.type === 'up'
  if (!areRoots || !isNew || !rings.isLarge) return
  const isNeighbour = rings.neighbours(() => state.registry.roots()).has(peerId)
  enqueue(step, 'mesh', { kind: 'record', known }, (isNeighbour ? neighbourDelay : seedDelay) * (1 + rng()))
}

/** Drops a queued announcement, because another root has gossiped that record. */
export function dropAnnouncement({ outbox }: CoreState, record: ActorRecord): void {
  const queued = outbox.mesh.get(record.peerId)
  if (record.parent === undefined && queued?.kind === 'record' && compareVersions(queued.known.record, record) <= 0)
    outbox.mesh.delete(record.peerId)
}
