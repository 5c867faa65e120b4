// Measures durable increments: entities in a child process, beside workerd and the bare stores.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BulkStore, type DumpEntry, pack, pathOf, STORE_PAGE, toBytes } from '../../durable/store/format.ts'
import { openStore } from '../../durable/store/open-store.ts'
import { type Nursery, openNursery, type Portal, run } from '../../index.ts'
import { type Reading, serve } from '../driver.ts'
import { ratePerSecond } from '../timing/load.ts'
import { counters, gauges, increment, memory, read, STEPS, type StoreName } from './counters.ts'
import { startDatabase } from './database.ts'
import { type Counters, openBareSqlite, openUpserts, startWorkerd } from './rivals.ts'

const IN_FLIGHT = 64
const KEYS = STEPS.map((keys) => (process.env['GREENROOM_BENCH_BRIEF'] === undefined ? keys : keys / 100))
/** Keys that are read back after a turn. */
const CHECKED_KEYS = 1_000

/** Counters, and the increments that each has acknowledged. */
class Subject {
  readonly #counters: Counters
  readonly #counts: Uint32Array

  constructor(subject: Counters, keys: number) {
    this.#counters = subject
    this.#counts = new Uint32Array(keys)
  }

  /** Reads the first keys once, so that no turn pays for a first use. */
  async warm(keys = Infinity): Promise<this> {
    await inParallel(this.#counts.keys().take(keys), 16 * IN_FLIGHT, (key) => this.#counters.read(key))
    return this
  }

  /** Increments random keys, or one key in turn, and then checks the counts. */
  async rate(what: 'many' | 'one', windowMs: number): Promise<number> {
    const used = new Set<number>()
    const { rate } = await ratePerSecond(what === 'one' ? 1 : IN_FLIGHT, windowMs, () => {
      const key = what === 'one' ? 0 : Math.floor(Math.random() * this.#counts.length)
      this.#counts[key]! += 1
      if (used.size < CHECKED_KEYS) used.add(key)
      return this.#counters.increment(key)
    })
    await inParallel(used.values(), IN_FLIGHT, async (key) =>
      assert.equal(await this.#counters.read(key), this.#counts[key], `the count of key ${key} is wrong`),
    )
    return rate
  }
}

async function inParallel(
  keys: Iterable<number>,
  loops: number,
  use: (key: number) => Promise<unknown>,
): Promise<void> {
  const loop = async (): Promise<void> => {
    for (const key of keys) await use(key)
  }
  await Promise.all(Array.from({ length: loops }, loop))
}

async function* zeros(kind: string, keys: number): AsyncGenerator<DumpEntry[]> {
  const row = { type: 'entity', rev: 2 ** 51, version: 0, state: toBytes(pack({ count: 0 }, 'state')) } as const
  for (let first = 0; first < keys; first += STORE_PAGE)
    yield Array.from({ length: Math.min(STORE_PAGE, keys - first) }, (_, i) => ({
      ...row,
      path: pathOf(kind, String(first + i)),
    }))
}

interface Member {
  readonly subject: Subject
  readonly portal: Portal
}

/** Starts a member on a store of its own, which has a row for each key. */
async function startMember(nursery: Nursery, name: StoreName, step: number): Promise<Member> {
  const kind = `${name}${step}`
  const store = name === 'sqlite' ? `sqlite:${join(folder, `${kind}.db`)}` : await postgres.newDatabase()
  {
    await using opened = (await openStore(store)) as BulkStore
    await opened.restore(zeros(kind, KEYS[step]!))
  }
  // The server would otherwise do this during the turns.
  if (name === 'postgres') for (const sql of ['vacuum analyze', 'checkpoint']) await postgres.sql(sql, store)
  const entities = counters.get(kind)!
  const portal = await nursery.startActor(kind, { modules: [entities, gauges], store })
  const calls: Counters = {
    increment: (key) => entities.get(String(key)).run(increment),
    read: (key) => entities.get(String(key)).run(read),
  }
  // The cache is the same for both stores, so only one takes the time to fill it.
  return { portal, subject: await new Subject(calls, KEYS[step]!).warm(name === 'sqlite' ? Infinity : KEYS[2]) }
}

async function main(nursery: Nursery): Promise<void> {
  await using workerd = await startWorkerd(folder)
  await using upserts = await openUpserts(postgres.url)
  using bare = openBareSqlite(join(folder, 'bare.db'))
  const members: Record<StoreName, Member[]> = { sqlite: [], postgres: [] }
  const member = async (name: StoreName, step: number): Promise<Member> => {
    members[name][step] ??= await startMember(nursery, name, step)
    return members[name][step]
  }
  const subjects = Object.entries({
    sqlite: (await member('sqlite', 0)).subject,
    workerd: await new Subject(workerd, KEYS[0]!).warm(),
    bare: new Subject(bare, KEYS[0]!),
    postgres: (await member('postgres', 0)).subject,
    upserts: new Subject(upserts, KEYS[0]!),
  })

  async function compare(what: 'many' | 'one', windowMs: number): Promise<Reading> {
    const rates: Record<string, number> = {}
    subjects.reverse()
    for (const [name, subject] of subjects) rates[name] = await subject.rate(what, windowMs)
    const over = (ours: string, theirs: string): number => rates[ours]! / rates[theirs]!
    return { ...rates, overWorkerd: over('sqlite', 'workerd'), overUpserts: over('postgres', 'upserts') }
  }

  async function grow(name: StoreName, windowMs: number): Promise<Reading> {
    const reading: Record<string, number> = {}
    for (const step of STEPS.keys()) {
      const { subject } = await member(name, step)
      const rate = await subject.rate('many', windowMs)
      reading[`rate${step}`] = rate
      if (step > 0) reading[`kept${step}`] = rate / reading[`rate${step - 1}`]!
    }
    const [small, large] = [await members[name][0]!.portal.run(memory), await members[name].at(-1)!.portal.run(memory)]
    return { ...reading, heap: Math.max(0.01, large.heap - small.heap), small: small.resident, large: large.resident }
  }

  const died = Promise.withResolvers<never>()
  nursery.signal.addEventListener('abort', () => died.reject(nursery.signal.reason))
  await serve(async (command) => {
    if (command.type !== 'entity') throw new Error('this pair measures only entities')
    const { what, windowMs } = command
    return await (what === 'many' || what === 'one' ? compare(what, windowMs) : grow(what, windowMs))
  }, died.promise)
}

const postgres = await startDatabase()
const folder = mkdtempSync(join(tmpdir(), 'greenroom-bench-'))
try {
  await run(() => openNursery((nursery) => main(nursery).then(() => nursery.cancel())))
} finally {
  await postgres[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true })
}
