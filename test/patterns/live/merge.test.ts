// Plays random writes and feeds between copies of a map, without a network. A model with tombstones judges each step.
import { expect, test } from 'vitest'
import { stampOf } from '../../../node/history/hybrid-clock.ts'
import { type Batch, batchesOf, readBatch } from '../../../patterns/live/feed.ts'
import { covers, MapCopy } from '../../../patterns/live/map-copy.ts'
import { rowId } from '../../../patterns/live/table.ts'
import { pick, type Rng, seeded, shuffled, wholeBetween } from '../../simulator/rng.ts'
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

function feedOf(copy: MapCopy): AsyncGenerator<unknown, never> {
  return batchesOf(copy.all, copy.seen, () => copy.witnesses)
}

async function send(from: Keeper, to: Keeper): Promise<void> {
  const open = (): Feed => ({ items: feedOf(from.copy), seen: new Map(), sent: [] })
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

/** Copies whose keepers often end. It judges them by what the mirrors have seen. */
class Losses {
  readonly keepers: MapCopy[] = [new MapCopy(), new MapCopy(), new MapCopy()]
  readonly mirrors: MapCopy[] = [new MapCopy(), new MapCopy()]
  readonly problems: string[] = []
  /** The key of each set, by its id. */
  readonly #keys = new Map<string, string>()
  readonly #deletedKeys = new Set<string>()
  /** The ids of the rows that any write has removed. */
  readonly #removed = new Set<string>()
  /** By copy, the keys that it must never have again. */
  readonly #gone = new Map<MapCopy, ReadonlySet<string>>()

  /** No key is set after its delete, or it could rightly return. */
  write(keeper: MapCopy, key: string, isDelete: boolean): void {
    if (this.#deletedKeys.has(key)) return
    const rows = [...keeper.all.rows.values()].filter((row) => row.key === key)
    // A set that the keeper has not seen would beat the delete.
    if (isDelete && this.#keys.entries().some(([id, of]) => of === key && !covers(keeper.seen, id))) return
    for (const { id } of rows) this.#removed.add(id)
    const id = rowId(...keeper.write('the map', key, isDelete ? undefined : new Uint8Array(1)))
    if (!isDelete) return void this.#keys.set(id, key)
    this.#deletedKeys.add(key)
    this.#gone.set(keeper, this.#goneAt(keeper).union(new Set([key])))
  }

  async merge(from: MapCopy, to: MapCopy): Promise<void> {
    const rows = [...from.all.rows.values(), ...to.all.rows.values()]
    to.merge(await snapshotOf(from), new Map())
    this.#tell(from, to)
    for (const { id, key } of rows)
      if (!this.#removed.has(id) && !to.all.rows.has(id)) this.problems.push(`${key} is lost`)
  }

  async follow(mirror: MapCopy, keeper: MapCopy): Promise<void> {
    const keys = [...keeper.all.rows.values()].map(({ key }) => key)
    mirror.testify('its last keeper')
    keeper.hear(mirror.witnesses)
    this.#tell(mirror, keeper)
    for (const key of keys) if (!keeper.get(key) && !this.#deletedKeys.has(key)) this.problems.push(`${key} is lost`)
    mirror.copy(await snapshotOf(keeper), true)
    const saw = (key: string): boolean =>
      this.#keys.entries().every(([id, of]) => of !== key || covers(mirror.seen, id))
    this.#gone.set(mirror, this.#goneAt(mirror).union(new Set(this.#goneAt(keeper).values().filter(saw))))
  }

  #tell(from: MapCopy, to: MapCopy): void {
    this.#gone.set(to, this.#goneAt(to).union(this.#goneAt(from)))
    for (const key of this.#goneAt(to)) if (to.get(key)) this.problems.push(`${key} is back`)
  }

  #goneAt(copy: MapCopy): ReadonlySet<string> {
    return this.#gone.get(copy) ?? new Set()
  }
}

async function snapshotOf(copy: MapCopy): Promise<Batch> {
  return readBatch((await feedOf(copy).next()).value)
}

test.each(fixedSeeds(40))(
  'a delete that a mirror has seen outlives its keepers, and no other key goes (seed %i)',
  async (seed) => {
    const random = seeded(seed)
    const play = new Losses()
    const { keepers, mirrors } = play
    for (let step = 0; step < STEPS; step++) {
      const [to, from] = shuffled(random, keepers) as [MapCopy, MapCopy]
      const draw = random()
      if (draw < 0.45) play.write(to, `${Math.floor(step / 20) + wholeBetween(random, 0, 2)}`, random() < 0.3)
      else if (draw < 0.65) await play.merge(from, to)
      else if (draw < 0.9) await play.follow(pick(random, mirrors)!, to)
      else keepers[keepers.indexOf(to)] = new MapCopy()
    }
    for (const mirror of mirrors) await play.follow(mirror, keepers[0]!)
    for (const from of [...keepers, ...keepers]) for (const to of keepers) await play.merge(from, to)
    for (const mirror of mirrors) await play.follow(mirror, keepers[1]!)
    const shown = [...keepers, ...mirrors].map((copy) => [...copy.shown.rows.keys()].toSorted())
    expect(play.problems).toEqual([])
    expect(shown).toEqual(shown.map(() => shown[0]))
  },
)

test('a mirror that has seen a keeper heed a witness tells a keeper that has not', async () => {
  const [gone, told, untold, first, second] = [
    new MapCopy(),
    new MapCopy(),
    new MapCopy(),
    new MapCopy(),
    new MapCopy(),
  ]
  gone.write('the map', 'a', new Uint8Array(1))
  for (const keeper of [told, untold]) keeper.merge(await snapshotOf(gone), new Map())
  gone.write('the map', 'a', undefined)
  for (const [mirror, from, to] of [
    [first, gone, told],
    [second, told, untold],
  ] as const) {
    mirror.copy(await snapshotOf(from), true)
    mirror.testify('its last keeper')
    to.hear(mirror.witnesses)
    expect(to.get('a')).toBeUndefined()
  }
})

test('a mirror keeps only its latest witnesses, however many maps end', async () => {
  const mirror = new MapCopy()
  for (let count = 0; count < 100; count++) {
    const keeper = new MapCopy()
    keeper.write('the map', 'a', undefined)
    mirror.copy(await snapshotOf(keeper), true)
    mirror.testify(`keeper ${count}`)
  }
  expect(mirror.witnesses).toHaveLength(32)
  expect(mirror.witnesses[0]).toMatchObject({ from: 'keeper 99' })
})
