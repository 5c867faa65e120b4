import * as v from '../../node/input/shapes.ts'
import type { Seen } from './table.ts'

/** The keys of the witnesses that a copy keeps, with 1 MiB more for each. The oldest go first. @limit Internal */
// They must fit into one item of a feed, beside a snapshot.
const MAX_WITNESS_BYTES = 32 * 2 ** 20

/**
 * What a mirror had when it lost its keeper, `from`. A row that it had seen was deleted if it lacked the row's key. It has
 * no values, so it cannot bring a key back. It spares a replaced row, because the new one may be lost.
 */
export type Witness = Readonly<{ seen: Seen; keys: ReadonlySet<string>; from: string; at: number }>

export const WITNESS: v.Shape<Witness> = v.object({
  seen: v.matching<Seen>('counters', (all) => all instanceof Map && all.values().every(Number.isSafeInteger)),
  keys: v.matching<Set<string>>('a set of keys', (keys) => keys instanceof Set),
  from: v.string,
  at: v.count,
})

/** Adds a witness to a list, which keeps none that another one includes. */
export function withWitness(all: readonly Witness[], added: Witness): readonly Witness[] {
  if (all.some(({ seen }) => includes(seen, added.seen))) return all
  const latestFirst = [added, ...all.filter(({ seen }) => !includes(added.seen, seen))].toSorted((a, b) => b.at - a.at)
  let bytes = 0
  return latestFirst.filter(({ keys }) => {
    bytes += 2 ** 20 + Buffer.byteLength([...keys].join(''))
    return bytes <= MAX_WITNESS_BYTES
  })
}

/** Whether one copy has seen every write that another has. */
export function includes(seen: Seen, other: Seen): boolean {
  return other.entries().every(([writer, counter]) => (seen.get(writer) ?? 0) >= counter)
}
