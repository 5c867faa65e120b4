// How a root's record lists topics; see docs/internals/protocol.md.
import { hashOf } from '../../discovery/core/registry/digest.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'

const HASH_BYTES = 4
/** Topics that a root lists as published. Beyond that, every subscriber of any topic calls it. @limit Internal */
export const MAX_ADVERTISED_TOPICS = 32

/** Returns `true`, which stands for any topic, if there are too many. */
export function hashesOf(topics: ReadonlySet<string>): Uint8Array | true {
  if (topics.size > MAX_ADVERTISED_TOPICS) return true
  const hashes = Buffer.alloc(topics.size * HASH_BYTES)
  for (const [index, topic] of [...topics].entries()) hashes.writeInt32BE(hashOf(topic), index * HASH_BYTES)
  return hashes
}

/** Whether a root may publish a topic. One that is unknown may publish any. */
export function mayPublish(root: ActorRecord | undefined, topic: string): boolean {
  return listsTopic(root?.adverts?.publishes ?? true, topic)
}

export function listsTopic(hashes: Uint8Array | true, topic: string): boolean {
  if (hashes === true) return true
  if (hashes.length === 0) return false
  const wanted = hashOf(topic)
  const view = new DataView(hashes.buffer, hashes.byteOffset, hashes.length)
  for (let at = 0; at < hashes.length; at += HASH_BYTES) if (view.getInt32(at) === wanted) return true
  return false
}
