// Measures how costs grow with what a store holds besides: more matches, more runs or more workflows.
import { hash, randomUUID } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathOf } from '../../durable/store/format.ts'
import { openStore } from '../../durable/store/open-store.ts'
import { decodeRun } from '../../durable/workflow/format/local-calls.ts'
import { type ExposedModule, type Nursery, openNursery, type Portal, run } from '../../index.ts'
import { type Reading, serve } from '../driver.ts'
import { compareRates } from '../timing/load.ts'
import { move, stateOf } from './bookings.ts'
import { idle, jobs, listAll, listed, meters, plain, processId, type Size, timeNewest } from './cost-kinds.ts'
import type { StoreName } from './counters.ts'
import { databaseCpu, startDatabase } from './database.ts'
import { importRows, newStoreUrl, untilIndexed, vacuum } from './query-stores.ts'

const IS_BRIEF = process.env['GREENROOM_BENCH_BRIEF'] !== undefined
const ROWS: Readonly<Record<Size, number>> = IS_BRIEF ? { few: 1_000, many: 2_000 } : { few: 20_000, many: 200_000 }
/** The first turn of each side only warms it up. */
const TURNS: readonly Size[] = ['few', 'many', 'many', 'few', 'few', 'many']
const WINDOW_MS = IS_BRIEF ? 100 : 2_000
/** Longer than the period of a queue's audit. */
const IDLE_MS = IS_BRIEF ? 2_500 : 45_000
const WRITE_ROUNDS = IS_BRIEF ? 1 : 9
const IN_FLIGHT = 64

interface Member {
  readonly url: string
  readonly portal: Portal
}

/** Starts both sides, each on a new store. */
type StartBoth = (
  modules: (size: Size) => ExposedModule[],
  fill?: (url: string, size: Size) => Promise<void>,
) => Promise<Record<Size, Member>>

function starterOf(nursery: Nursery, store: StoreName): StartBoth {
  return async (modules, fill) => {
    const start = async (size: Size): Promise<Member> => {
      const url = await newStoreUrl(store, folder, postgres)
      const portal = await nursery.startActor(size, { modules: [...modules(size), meters], store: url })
      await fill?.(url, size)
      await untilIndexed(url)
      await vacuum(url, postgres)
      return { url, portal }
    }
    return { few: await start('few'), many: await start('many') }
  }
}

async function inTurns(measure: (size: Size) => Promise<number>): Promise<Reading> {
  const sums = { few: 0, many: 0 }
  for (const [at, size] of TURNS.entries()) {
    const figure = await measure(size)
    if (at >= 2) sums[size] += figure
  }
  return { many: sums.many / 2, grown: sums.many / sums.few }
}

/** Half of the rows match. Their keys are random, so neither the index nor the table is in their order. */
async function compareLists(startBoth: StartBoth): Promise<Reading> {
  const fill = async (url: string, size: Size): Promise<void> =>
    await importRows(url, 2 * ROWS[size], (at) => [
      pathOf(`listed_${size}`, hash('md5', String(at))),
      { ...stateOf(at), tenant: at % 2 === 0 ? 'acme' : 'other' },
    ])
  const members = await startBoth((size) => [listed[size]], fill)
  return await inTurns(async (size) => {
    const before = databaseCpu(postgres)
    let own = 0
    for (let results = 0; results < ROWS.many; results += ROWS[size])
      own += await members[size].portal.run(listAll, size, ROWS[size])
    return (own + databaseCpu(postgres) - before) / ROWS.many
  })
}

/** The runs are copies of a real one, with earlier starts. */
async function compareNewest(startBoth: StartBoth): Promise<Reading> {
  const fill = async (url: string, size: Size): Promise<void> => {
    await jobs[size].get('first').start()
    await jobs[size].get('first').result()
    await using store = await openStore(url)
    const [row] = await store.load([{ path: pathOf(`job_${size}`, 'first') }])
    const first = decodeRun(row!.state)
    await importRows(url, ROWS[size], (at) => [
      pathOf(`job_${size}`, String(at)),
      { ...first, ticket: first.ticket - 1_000 * at },
    ])
  }
  const members = await startBoth((size) => [jobs[size]], fill)
  return await inTurns(async (size) => await members[size].portal.run(timeNewest, size, WINDOW_MS))
}

async function compareIdle(startBoth: StartBoth): Promise<Reading> {
  const members = await startBoth((size) => idle[size])
  await delay(IDLE_MS)
  const [few, many] = await Promise.all([idleShare(members.few), idleShare(members.many)])
  return { many: 100 * many, grown: many / few }
}

/** The share of a core that a member's sessions use, or its threads of SQLite. */
async function idleShare(member: Member): Promise<number> {
  const before = await readStoreCpu(member)
  await delay(IDLE_MS)
  const after = await readStoreCpu(member)
  return after.entries().reduce((sum, [task, ms]) => sum + ms - (before.get(task) ?? 0), 0) / IDLE_MS
}

/** Milliseconds, by task. It needs Linux. */
async function readStoreCpu({ url, portal }: Member): Promise<Map<string, number>> {
  const tasks = url.startsWith('sqlite:') ? workerThreads(await portal.run(processId)) : await sessions(url)
  return new Map(tasks.map((task) => [task, Number.parseInt(readFileSync(`${task}/schedstat`, 'latin1')) / 1e6]))
}

/** Leaves out the main thread, and those of V8's collector and compiler. */
function workerThreads(pid: number): string[] {
  const others = readdirSync(`/proc/${pid}/task`).filter((thread) => thread !== String(pid))
  return others
    .map((thread) => `/proc/${pid}/task/${thread}`)
    .filter((task) => !readFileSync(`${task}/comm`, 'latin1').includes('V8'))
}

async function sessions(url: string): Promise<string[]> {
  const sql = "select pid from pg_stat_activity where datname = current_database() and usename = 'greenroom'"
  return (await postgres.sql(sql, url)).map(({ pid }) => `/proc/${Number(pid)}`)
}

/** Each call inserts a row, which is the write that every index of the table takes part in. */
async function compareWrites(startBoth: StartBoth): Promise<Reading> {
  await startBoth((size) => (size === 'few' ? [plain.few] : [plain.many, ...idle.many]))
  const callOf = (size: Size) => async (): Promise<void> => await plain[size].get(randomUUID()).run(move)
  const rounds = []
  while (rounds.length < WRITE_ROUNDS)
    rounds.push(await compareRates(IN_FLIGHT, WINDOW_MS, callOf('many'), callOf('few')))
  const { rate, times } = rounds.toSorted((a, b) => a.times - b.times)[Math.floor(WRITE_ROUNDS / 2)]!
  return { many: rate, grown: times }
}

async function main(): Promise<void> {
  const comparisons = { list: compareLists, newest: compareNewest, idle: compareIdle, beside: compareWrites }
  await serve(
    async (command) => {
      if (command.type !== 'costs') throw new Error('this pair measures only costs')
      let reading: Reading = {}
      await openNursery(async (nursery) => {
        reading = await comparisons[command.what](starterOf(nursery, command.store))
        nursery.cancel()
      })
      return reading
    },
    new Promise<never>(() => {}),
  )
}

const postgres = await startDatabase()
const folder = mkdtempSync(join(tmpdir(), 'greenroom-bench-'))
try {
  await run(main)
} finally {
  await postgres[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true })
}
