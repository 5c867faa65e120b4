import { showBytes } from '../node/actor/show-bytes.ts'
import * as v from '../node/input/shapes.ts'

/** An actor's part of a `sharded` kind. `moves` and `losses` count shards, from the actor's start. */
export interface KeysStats {
  readonly type: 'keys'
  readonly name: string
  /** How many of the kind's 128 shards the actor owns. */
  readonly shards: number
  readonly openKeys: number
  readonly closedKeys: number
  /** The encoded state of the closed keys. */
  readonly bytes: number
  /** Shards that came with their state. */
  readonly moves: number
  /** Shards that came without it. */
  readonly losses: number
}

/** The entries that an actor has itself added to a presence. */
export interface PresenceStats {
  readonly type: 'presence'
  readonly name: string
  readonly entries: number
  readonly bytes: number
}

/** A keeper's copy of a shared map. */
export interface MapStats {
  readonly type: 'map'
  readonly name: string
  readonly entries: number
  readonly bytes: number
}

/** The figures of a sharded kind, a presence or a shared map, as listed in an actor's vitals. */
export type LiveStats = KeysStats | PresenceStats | MapStats

const NAME = v.text(1, 512)

const STATS = v.list(
  v.variant('type', [
    v.object({
      type: v.oneOf('keys'),
      name: NAME,
      shards: v.count,
      openKeys: v.count,
      closedKeys: v.count,
      bytes: v.count,
      moves: v.count,
      losses: v.count,
    }),
    v.object({ type: v.oneOf('presence'), name: NAME, entries: v.count, bytes: v.count }),
    v.object({ type: v.oneOf('map'), name: NAME, entries: v.count, bytes: v.count }),
  ]),
)

/** Reads them from a peer's vitals. Empty if it has none, or if they have another shape. */
export function readLiveStats({ live }: { readonly live?: unknown }): readonly LiveStats[] {
  return v.tryRead(STATS, live) ?? []
}

/** A row in words. The label has the user's name for it, which is not escaped. */
export function showLiveStats(stats: LiveStats): [label: string, figures: string] {
  const label = `${stats.type} ${stats.name}`
  if (stats.type !== 'keys') return [label, `entries ${stats.entries} (${showBytes(stats.bytes)})`]
  const { shards, openKeys, closedKeys, bytes, moves, losses } = stats
  return [
    label,
    `shards ${shards}, open ${openKeys}, closed ${closedKeys} (${showBytes(bytes)}), moves ${moves}, losses ${losses}`,
  ]
}
