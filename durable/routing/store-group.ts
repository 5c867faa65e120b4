// A replica is in its store's group while it can use the store. So its record tells callers whether it is fit to serve,
// and tells other replicas whether they share a store.
import type { ActorRecord } from '../../discovery/records/record.ts'

const PREFIX = 'greenroom:store:'

/** @param suffix sets a replica apart that has found a copy of its store. No id has a slash. */
export function storeGroup(storeId: string, suffix?: string): string {
  return suffix === undefined ? PREFIX + storeId : `${PREFIX}${storeId}/${suffix}`
}

/** Undefined while the replica cannot use its store. */
export function storeGroupOf({ meta }: ActorRecord): string | undefined {
  return meta.groups?.find((group) => group.startsWith(PREFIX))
}

export function hasStore(record: ActorRecord): boolean {
  return storeGroupOf(record) !== undefined
}

export function storeIdOf(record: ActorRecord): string | undefined {
  return storeGroupOf(record)?.slice(PREFIX.length).split('/')[0]
}
