import { hashText, mix } from '../../service/balancer.ts'
import { SHARDS } from './kind.ts'

/** The number of a key's shard. It is part of the protocol. */
export function shardOf(key: string): number {
  return mix(hashText(key)) % SHARDS
}
