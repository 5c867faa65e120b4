import { isDeepStrictEqual } from 'node:util'
import type { ActorRef } from '../../node/errors/errors.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { ActorRecord } from './record.ts'

/** An actor as discovery knows it; plain data. */
export interface ActorInfo extends ActorRef {
  readonly addresses: readonly string[]
  /** Namespaces that it serves. */
  readonly modules: readonly string[]
  /** At most 32, sorted. */
  readonly tags: readonly string[]
  /** Groups that it is in, at most 16, sorted. */
  readonly groups: readonly string[]
  /** The version of its program, if set. */
  readonly version: string | undefined
  /** Peer id of the actor that started it; a root has none. */
  readonly parent: string | undefined
  /** Peer id of the root of its tree. */
  readonly root: string
}

/** Whether a new version of a record differs only in its adverts, which mean nothing to a user. */
export function changesOnlyAdverts(previous: ActorRecord, record: ActorRecord): boolean {
  if (isDeepStrictEqual([previous.adverts, previous.seat], [record.adverts, record.seat])) return false
  return previous.status === record.status && isDeepStrictEqual(infoOf(previous), infoOf(record))
}

/** The public view of a record. */
export function infoOf(record: ActorRecord): ActorInfo {
  const { name, peerId, addrs, modules, parent, root, meta } = record
  const { tags = [], groups = [], version } = meta
  return { name, id: peerId, addresses: addrs, modules, tags, groups, version, parent, root }
}

/** A portal's target for a record. */
export function targetOf(record: ActorRecord): Target {
  return { name: record.name, id: record.peerId, addresses: record.addrs }
}
