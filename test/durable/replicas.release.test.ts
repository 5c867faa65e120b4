// Replicas in processes of their own.
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { type Nursery, openNursery, run } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { add, addLater, counters } from './fixtures/counter.ts'
import { newFile } from './store/support.ts'

const modules = [counters]

async function inNursery(store: string, body: (nursery: Nursery) => Promise<void>): Promise<void> {
  let hasEnded = false
  const main = async (nursery: Nursery): Promise<void> => {
    await body(nursery)
    hasEnded = true
    nursery.cancel()
  }
  await run(() => openNursery(main), { store, profile: 'lan' })
  expect(hasEnded).toBe(true)
}

async function keyAt(name: string): Promise<{ key: string; pid: number }> {
  let i = 0
  return (await eventually(`${name} serves a key`, async () => {
    const key = `${i++}`
    const served = await counters.get(key).run(add, 0)
    return served.name === name ? { key, pid: served.pid } : undefined
  }))!
}

describe('on SQLite', () => {
  expectNothingLeft()

  test('a call passes over a replica with older code, and fails when no other is left', async () => {
    await inNursery(`sqlite:${newFile()}`, async (nursery) => {
      await nursery.startActor('old', { modules })
      const keys = Array.from({ length: 40 }, (_, i) => counters.get(`user ${i}`))
      for (const key of keys) await key.run(add, 1)
      vi.stubEnv('COUNTER_VERSION', '1')
      onTestFinished(() => void vi.unstubAllEnvs())
      const newer = await nursery.startActor('new', { modules })
      await keyAt('new')
      // A key that goes to the old replica gets the newer version through a replica that is called directly.
      const [moved] = (
        await Promise.all(keys.map(async (key) => ((await key.run(add, 0)).name === 'old' ? [key] : [])))
      ).flat()
      await newer.call('counter#add', [moved!.key, 'direct', 0, Date.now() + 30_000, false, null, []], 1)
      expect(await moved!.run(add, 1)).toMatchObject({ count: 102, name: 'new' })
      await newer.drainActor()
      expect(await failureOf(moved!.run(add, 1))).toMatchObject({ code: 'STATE_TOO_NEW' })
    })
  })

  test('three times more due timers than a replica holds each take effect once', async () => {
    await inNursery(`sqlite:${newFile()}`, async (nursery) => {
      await nursery.startActor('a', { modules })
      const keys = Array.from({ length: 1_000 }, (_, i) => counters.get(`${i}`))
      await Promise.all(keys.map(async (key) => await key.run(addLater, 2_000, 30)))
      const counts = async (): Promise<number[]> => await Array.fromAsync(counters.list(), ({ state }) => state.count)
      await eventually('all have fired', async () => (await counts()).every((count) => count >= 30), 60_000)
      expect(await counts()).toEqual(keys.map(() => 30))
    })
  })
})

// A frozen replica could hold SQLite's lock.
describe.skipIf(whyNoPostgres() !== undefined)('with PostgreSQL installed', () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres({ fsync: false })
  })
  afterAll(async () => await server[Symbol.asyncDispose]())
  expectNothingLeft()

  test('a frozen child loses its calls, timers and watches, is not killed, and doubles nothing when it wakes', async () => {
    await inNursery(await server.newDatabase(), async (nursery) => {
      for (const name of ['a', 'b']) await nursery.startActor(name, { modules })
      await keyAt('b')
      const { key, pid } = await keyAt('a')
      const counter = counters.get(key)
      const states = counter.watch()
      await states.next()
      await counter.run(addLater, 1_000, 1)
      process.kill(pid, 'SIGSTOP')
      try {
        expect(await counter.run(add, 10)).toMatchObject({ name: 'b' })
        while ((await states.next()).value!.count < 11);
      } finally {
        process.kill(pid, 'SIGCONT')
      }
      await eventually('it serves the key again', async () => (await counter.run(add, 0)).pid === pid)
      expect(await counter.run(add, 0)).toMatchObject({ count: 11 })
      await states.return()
    })
  })
})
