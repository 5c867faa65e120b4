// Measures sends between entities on PostgreSQL: the time of a chain, and the CPU time of sends to one key.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import type pg from 'pg'
import { type Nursery, openNursery, type Portal, run } from '../../index.ts'
import { type Reading, serve } from '../driver.ts'
import { median } from '../timing/statistics.ts'
import { databaseCpu, startDatabase } from './database.ts'
import { cpu, gauges, type Line, type Station, stations, visit } from './stations.ts'

const HOPS = 10
/** Chains take their keys from this many sets, so that no single placement on the members decides the result. */
const ROUTES = 8
const IS_BRIEF = process.env['GREENROOM_BENCH_BRIEF'] !== undefined
const SENDS = IS_BRIEF ? 100 : 2_000
/** Passes over all routes for each member, so that V8 has optimised three members as far as one. */
const WARM_PASSES = IS_BRIEF ? 1 : 25
const IN_FLIGHT = 64
const POLL_MS = 50
/** The run fails if sends are still stored after this time. */
const ARRIVAL_MS = 60_000

/** The members of one kind, their database, and the visits that each key must have had. */
class Site implements AsyncDisposable {
  readonly #line: Line
  readonly #members: readonly Portal[]
  readonly #database: pg.Client
  readonly #visits = new Map<string, number>()
  #chains = 0

  static async start(nursery: Nursery, line: Line, size: number): Promise<Site> {
    const store = await postgres.newDatabase()
    const members: Portal[] = []
    while (members.length < size)
      members.push(await nursery.startActor(`${line}${members.length}`, { modules: [stations[line], gauges], store }))
    return new Site(line, members, await postgres.connect(store))
  }

  private constructor(line: Line, members: readonly Portal[], database: pg.Client) {
    this.#line = line
    this.#members = members
    this.#database = database
  }

  /** Runs all chains, and checks that each member takes part. */
  async warm(): Promise<void> {
    const routes = Array.from({ length: ROUTES }, (_, index) => routeOf(index))
    for (let pass = 0; pass < WARM_PASSES * this.#members.length; pass++) await this.#travel(routes)
    const states = await this.#check(routes.flat())
    assert.equal(new Set(states.map(({ pid }) => pid)).size, this.#members.length, 'a member has run no send')
  }

  /** Milliseconds from the function that makes the first send to the function of the last. */
  async chain(): Promise<number> {
    this.#chains += 1
    const route = routeOf(this.#chains % ROUTES)
    await this.#travel([route])
    const states = await this.#check(route)
    return states.at(-1)!.at - states[0]!.at
  }

  /** Microseconds of CPU time in the members and the database for a send, with the call that makes it. */
  async cpuPerSend(targets: number): Promise<number> {
    const routes = Array.from({ length: SENDS }, (_, index) => [`from-${index}`, `to-${index % targets}`])
    const before = await this.#cpu()
    await this.#travel(routes)
    const used = (await this.#cpu()) - before
    await this.#check(routes.slice(0, targets).map(([, to]) => to!))
    return used / SENDS
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#database.end()
  }

  /** Visits the keys of each route, and waits until all sends have committed. */
  async #travel(routes: readonly (readonly string[])[]): Promise<void> {
    for (const key of routes.flat()) this.#visits.set(key, (this.#visits.get(key) ?? 0) + 1)
    const waiting = routes.values()
    const loop = async (): Promise<void> => {
      for (const [first, ...rest] of waiting) await stations[this.#line].get(first!).run(visit, this.#line, rest)
    }
    await Promise.all(Array.from({ length: IN_FLIGHT }, loop))
    const deadline = performance.now() + ARRIVAL_MS
    do {
      assert.ok(performance.now() < deadline, `sends have not arrived within ${ARRIVAL_MS} ms`)
      await pause(POLL_MS)
    } while ((await this.#database.query('select from greenroom.timers limit 1')).rows.length > 0)
  }

  /** Returns the stored states of these keys. @throws if a send was lost, or took effect twice */
  async #check(keys: readonly string[]): Promise<Station[]> {
    const states = await Promise.all(keys.map((key) => stations[this.#line].get(key).read()))
    for (const [index, key] of keys.entries())
      assert.equal(states[index]!.visits, this.#visits.get(key), `the count of key ${key} is wrong`)
    return states
  }

  async #cpu(): Promise<number> {
    const ofMembers = await Promise.all(this.#members.map((member) => member.run(cpu)))
    return ofMembers.reduce((sum, one) => sum + one, databaseCpu(postgres))
  }
}

function routeOf(index: number): string[] {
  return Array.from({ length: HOPS + 1 }, (_, hop) => `chain-${index}-${hop}`)
}

/** Runs two measurements in turns for about `windowMs`, and returns their medians. */
async function inTurns(
  windowMs: number,
  first: () => Promise<number>,
  second: () => Promise<number>,
): Promise<[number, number]> {
  const [ofFirst, ofSecond]: [number[], number[]] = [[], []]
  const end = performance.now() + windowMs
  do {
    ofFirst.push(await first())
    ofSecond.push(await second())
  } while (performance.now() < end)
  return [median(ofFirst), median(ofSecond)]
}

async function main(nursery: Nursery): Promise<void> {
  await using alone = await Site.start(nursery, 'alone', 1)
  await using shared = await Site.start(nursery, 'shared', 3)
  await alone.warm()
  await shared.warm()

  async function compareChains(windowMs: number): Promise<Reading> {
    const [three, one] = await inTurns(
      windowMs,
      () => shared.chain(),
      () => alone.chain(),
    )
    return { three, one, times: three / one }
  }

  async function compareTargets(windowMs: number): Promise<Reading> {
    const [one, many] = await inTurns(
      windowMs,
      () => shared.cpuPerSend(1),
      () => shared.cpuPerSend(SENDS),
    )
    return { one, many, times: one / many }
  }

  const died = Promise.withResolvers<never>()
  nursery.signal.addEventListener('abort', () => died.reject(nursery.signal.reason))
  await serve(async (command) => {
    if (command.type !== 'sends') throw new Error('this pair measures only sends')
    return await (command.what === 'chain' ? compareChains : compareTargets)(command.windowMs)
  }, died.promise)
}

await using postgres = await startDatabase()
await run(() => openNursery((nursery) => main(nursery).then(() => nursery.cancel())))
