// The messages of a feed, and the side that sends them.
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import * as v from '../../node/input/shapes.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Row, Seen, Table } from './table.ts'
import { WITNESS, type Witness } from './witness.ts'

/** What a follower is to its source. */
export type Role = 'presence' | 'keeper' | 'mirror'

/** An item of a feed. The first has all rows and counters, and each later one those that have changed. */
export interface Batch {
  readonly added: readonly Row[]
  /** Ids of rows. */
  readonly removed: readonly string[]
  readonly seen: readonly (readonly [writer: string, counter: number])[]
  readonly witnesses: readonly Witness[]
}

const BATCH: v.Shape<Batch> = v.object({
  // A snapshot has many rows, so they are checked by hand.
  added: v.matching<Row[]>('a list of rows', (rows) => Array.isArray(rows) && rows.every(isRow)),
  removed: v.list(v.string),
  seen: v.entries(v.count),
  witnesses: v.list(WITNESS),
})

/** Yields a table as batches, for as long as the follower reads. */
export function batchesOf(
  table: Table,
  seen: Seen = new Map(),
  held = (): readonly Witness[] => [],
): AsyncGenerator<unknown, never> {
  const told = new Map<string, number>()
  const sent = new WeakSet<Witness>()
  return table.follow((added, removed) => {
    const risen = [...seen].filter(([writer, counter]) => told.get(writer) !== counter)
    for (const [writer, counter] of risen) told.set(writer, counter)
    const witnesses = held().filter((witness) => !sent.has(witness))
    for (const witness of witnesses) sent.add(witness)
    return { added, removed: removed.map(({ id }) => id), seen: Object.fromEntries(risen), witnesses }
  })
}

/** @throws ProtocolError */
export function readBatch(item: unknown): Batch {
  return v.read(BATCH, item, (why) => new ProtocolError(`invalid batch of live state: ${why}`))
}

/** A follower checks that its source may publish. It learns a peer's grants only from a call of that peer. */
export async function showGrants(runtime: ActorRuntime, follower: string): Promise<void> {
  if (grantsOfActor(runtime).loaded === undefined) return
  const { name = '', addrs: addresses = [] } = runtime.discovery.state.registry.get(follower) ?? {}
  await runtime.rpc.portal({ name, id: follower, addresses }).ping()
}

function isRow(row: Partial<Row> | null | undefined): boolean {
  const { id, key, value, stamp = '' } = row ?? {}
  return typeof id === 'string' && typeof key === 'string' && value instanceof Uint8Array && typeof stamp === 'string'
}
