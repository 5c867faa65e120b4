import { LimitExceeded } from '../../node/errors/errors.ts'
import { MAX_RELAY_TARGETS } from '../../rpc/callee/broadcast-relay.ts'
import type { Registry } from '../core/registry/registry.ts'
import type { ActorRecord } from '../records/record.ts'
import { select, type Selection } from './selection.ts'
import type { Directory } from '../shell/discovery.ts'

/** Recipients of one broadcast. @limit Calls */
export const MAX_BROADCAST_ACTORS = 10_000

/** The recipients of one message. */
export interface Part {
  /** The root that relays the call; absent for a direct call to a single actor. */
  readonly root?: ActorRecord
  readonly actors: readonly ActorRecord[]
}

/** The recipients of a broadcast, oldest first. @throws LimitExceeded when there are too many */
export function recipientsOf(registry: Directory, selection: Selection): readonly ActorRecord[] {
  const records = select(registry, selection)
  if (records.length <= MAX_BROADCAST_ACTORS) return records
  throw new LimitExceeded(
    'MAX_BROADCAST_ACTORS',
    `${records.length} actors are selected: narrow the selection with 'where'`,
  )
}

/**
 * Groups recipients into one message per tree, sent to its root. Actors in the caller's own tree, and a tree's only
 * recipient, are called directly because relaying would save nothing.
 */
export function partsOf(registry: Registry, ownRoot: string, records: readonly ActorRecord[]): Part[] {
  const parts: Part[] = []
  for (const [rootId, actors] of Map.groupBy(records, ({ root }) => root)) {
    const root = registry.get(rootId)
    if (root === undefined || rootId === ownRoot || actors.length === 1) {
      for (const actor of actors) parts.push({ actors: [actor] })
      continue
    }
    for (let from = 0; from < actors.length; from += MAX_RELAY_TARGETS)
      parts.push({ root, actors: actors.slice(from, from + MAX_RELAY_TARGETS) })
  }
  return parts
}
