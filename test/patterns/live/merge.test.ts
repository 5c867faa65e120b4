// Plays random writes and feeds between copies of a map, without a network. A model with tombstones judges each step.
import { expect, test } from 'vitest'
import { stampOf } from '../../../node/history/hybrid-clock.ts'
import { type Batch, batchesOf, readBatch } from '../../../patterns/live/feed.ts'
import { MapCopy } from '../../../patterns/live/map-copy.ts'
import { rowId } from '../../../patterns/live/table.ts'
import { pick, type Rng, seeded, wholeBetween } from '../../simulator/rng.ts'
import { fixedSeeds } from '../../support/seeds.ts'

const KEYS = ['a', 'b', 'c']
const STEPS = 300

/** The ids of all sets that a keeper has learnt of, and of those that it knows to be replaced or deleted. */
interface Knowledge {
  readonly sets: ReadonlySet<string>
  readonly tombstones: ReadonlySet<string>
}

interface Keeper {
  readonly copy: MapCopy
  knows: Knowledge
  /** Its feeds, by their source. */
  readonly feeds: Map<Keeper, Feed>
}

interface Feed {
  readonly items: AsyncGenerator<unknown, never>
  readonly seen: Map<string, number>
  /** Batches on their way, with what their source knew when it sent them. */
  readonly sent: [Batch, Knowledge][]
}

/** Its clock shows any time. */
function newKeeper(random: Rng): Keeper {
  const clock = { next: () => stampOf(wholeBetween(random, 0, 5) * 1e9), observe: () => {} }
  return { copy: new MapCopy(clock), knows: { sets: new Set(), tombstones: new Set() }, feeds: new Map() }
}

function write(keeper: Keeper, key: string, isDelete: boolean): void {
  const { copy, knows } = keeper
  const replaced = [...copy.all.rows.values()].filter((row) => row.key === key).map(({ id }) => id)
  const id = rowId(...copy.write('the map', key, isDelete ? undefined : new Uint8Array(1)))
  learn(keeper, { sets: new Set(isDelete ? [] : [id]), tombstones: knows.tombstones.union(new Set(replaced)) })
  expect(copy.get(key)?.id).toBe(isDelete ? undefined : id)
}

async function send(from: Keeper, to: Keeper): Promise<void> {
  const open = (): Feed => ({ items: batchesOf(from.copy.all, from.copy.seen), seen: new Map(), sent: [] })
  const feed = to.feeds.getOrInsertComputed(from, open)
  from.copy.all.wakeReaders()
  feed.sent.push([readBatch((await feed.items.next()).value), from.knows])
}

function deliver(from: Keeper, to: Keeper, most: number): void {
  const feed = to.feeds.get(from)
  for (const [batch, knowledge] of feed?.sent.splice(0, most) ?? []) {
    to.copy.merge(batch, feed!.seen)
    for (const [writer, counter] of batch.seen) feed!.seen.set(writer, counter)
    learn(to, knowledge)
  }
}

function learn(keeper: Keeper, { sets, tombstones }: Knowledge): void {
  keeper.knows = { sets: keeper.knows.sets.union(sets), tombstones: keeper.knows.tombstones.union(tombstones) }
  const wanted = keeper.knows.sets.difference(keeper.knows.tombstones)
  expect([...wanted.symmetricDifference(keeper.copy.all.rows)]).toEqual([])
}

test.each(fixedSeeds(40))('no deleted row returns, no other is lost, and all copies agree (seed %i)', async (seed) => {
  const random = seeded(seed)
  const keepers = Array.from({ length: 4 }, () => newKeeper(random))
  for (let step = 0; step < STEPS; step++) {
    const to = pick(random, keepers)!
    const from = pick(random, keepers.toSpliced(keepers.indexOf(to), 1))!
    const draw = random()
    if (draw < 0.25) write(to, pick(random, KEYS)!, random() < 0.4)
    else if (draw < 0.55) await send(from, to)
    else if (draw < 0.93) deliver(from, to, 1)
    else if (draw < 0.98) to.feeds.delete(from)
    else keepers[keepers.indexOf(to)] = newKeeper(random)
  }
  for (const from of keepers)
    for (const to of keepers.filter((other) => other !== from)) {
      await send(from, to)
      deliver(from, to, Infinity)
    }
  const shown = keepers.map(({ copy }) => [...copy.shown.rows.keys()].toSorted())
  for (const [at, { copy }] of keepers.entries()) {
    expect(shown[at]).toEqual(shown[0])
    expect(KEYS.flatMap((key) => copy.get(key)?.id ?? []).toSorted()).toEqual(shown[0])
  }
})
