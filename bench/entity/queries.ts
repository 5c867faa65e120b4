// Measures queries on fields, writes with fields, and the memory of a repair and of an erase.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathOf } from '../../durable/store/format.ts'
import { type Nursery, openNursery, type Portal, run } from '../../index.ts'
import { type Reading, serve } from '../driver.ts'
import { compareRates, ratePerSecond } from '../timing/load.ts'
import { bookings, findUnpaid, gauges, move, peakMemory, type Role, stateOf, timeQueries } from './bookings.ts'
import type { StoreName } from './counters.ts'
import { startDatabase } from './database.ts'
import { openDirectQuery } from './direct-query.ts'
import { importRows, newStoreUrl, untilIndexed, vacuum } from './query-stores.ts'

const IN_FLIGHT = 64
const IS_BRIEF = process.env['GREENROOM_BENCH_BRIEF'] !== undefined
const KEYS: Readonly<Record<Role, number>> = {
  small: IS_BRIEF ? 2_000 : 10_000,
  medium: IS_BRIEF ? 2_000 : 100_000,
  large: IS_BRIEF ? 4_000 : 1_000_000,
  indexed: 1_000,
  plain: 1_000,
}

interface Member {
  readonly kind: string
  readonly url: string
  readonly portal: Portal
  readonly repairMs: number
}

/** Starts a member on imported rows, and waits until they have their fields and their index. */
async function startMember(nursery: Nursery, name: StoreName, role: Role): Promise<Member> {
  const kind = `${name}_${role}`
  const url = await newStoreUrl(name, folder, postgres)
  await importRows(url, KEYS[role], (at) => [pathOf(kind, String(at)), stateOf(at)])
  const began = performance.now()
  const portal = await nursery.startActor(kind, { modules: [bookings.get(kind)!, gauges], store: url })
  await untilIndexed(url)
  const repairMs = performance.now() - began
  await vacuum(url, postgres)
  return { kind, url, portal, repairMs }
}

async function microseconds(windowMs: number, query: () => Promise<void>): Promise<number> {
  return 1e6 / (await ratePerSecond(1, windowMs, query)).rate
}

async function main(nursery: Nursery): Promise<void> {
  const members = new Map<string, Member>()
  const member = async (name: StoreName, role: Role): Promise<Member> => {
    if (!members.has(name + role)) members.set(name + role, await startMember(nursery, name, role))
    return members.get(name + role)!
  }

  async function compareQueries(name: StoreName, windowMs: number): Promise<Reading> {
    const [few, many] = [await member(name, 'small'), await member(name, 'large')]
    await using direct = await openDirectQuery(many.url, many.kind)
    const small = await few.portal.run(timeQueries, few.kind, windowMs)
    const large = await many.portal.run(timeQueries, many.kind, windowMs)
    const driver = await microseconds(windowMs, direct.run)
    const remote = await microseconds(windowMs, () => findUnpaid(many.kind))
    return {
      small,
      large,
      grown: large / small,
      driver,
      overDriver: large / driver,
      remote,
      remoteOverDriver: remote / driver,
    }
  }

  async function compareWrites(name: StoreName, windowMs: number): Promise<Reading> {
    const callOf =
      ({ kind }: Member) =>
      async (): Promise<void> =>
        await bookings
          .get(kind)!
          .get(String(Math.floor(Math.random() * KEYS.plain)))
          .run(move)
    return await compareRates(
      IN_FLIGHT,
      windowMs,
      callOf(await member(name, 'indexed')),
      callOf(await member(name, 'plain')),
    )
  }

  /** Each figure is the peak of a process that has done nothing else. It uses up the members. */
  async function measureUpkeep(
    name: StoreName,
    role: Role,
  ): Promise<Record<'repair' | 'repairRate' | 'erase' | 'eraseRate', number>> {
    await members.get(name + role)?.portal.cancelActor()
    members.delete(name + role)
    const { kind, url, portal, repairMs } = await startMember(nursery, name, role)
    const repair = await portal.run(peakMemory)
    await portal.cancelActor()
    const eraser = await nursery.startActor(`${kind}_eraser`, { modules: [bookings.get(kind)!, gauges], store: url })
    const began = performance.now()
    assert.equal((await bookings.get(kind)!.erase({ all: true })).entities, KEYS[role])
    const eraseRate = (1_000 * KEYS[role]) / (performance.now() - began)
    const erase = await eraser.run(peakMemory)
    await eraser.cancelActor()
    return { repair, repairRate: (1_000 * KEYS[role]) / repairMs, erase, eraseRate }
  }

  async function compareUpkeep(name: StoreName): Promise<Reading> {
    const [few, many] = [await measureUpkeep(name, 'medium'), await measureUpkeep(name, 'large')]
    return { ...many, repairGrown: many.repair / few.repair, eraseGrown: many.erase / few.erase }
  }

  const died = Promise.withResolvers<never>()
  nursery.signal.addEventListener('abort', () => died.reject(nursery.signal.reason))
  await serve(async (command) => {
    if (command.type !== 'queries') throw new Error('this pair measures only queries')
    const { what, store, windowMs } = command
    if (what === 'upkeep') return await compareUpkeep(store)
    return await (what === 'find' ? compareQueries : compareWrites)(store, windowMs)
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
