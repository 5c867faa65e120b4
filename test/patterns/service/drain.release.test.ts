import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { joinMesh, openNursery, openPool, service, waitForActor } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { shop, who } from './fixtures/shop.ts'
import { startReplica } from './support/replicas.ts'

useRuntimeDir()
expectNothingLeft()

const shops = service('shop')

test('a root whose final clean-up is slow may use the rest of its drain time', async () => {
  const replica = await startReplica('root', 'starved')
  replica.kill('SIGTERM')
  expect(await replica.waitForExit(), `stderr: ${replica.stderr.join('\n')}`).toEqual({ code: 143, signal: null })
})

test("a pool's task that crosses its worker's drain is not lost", async () => {
  await using _mesh = await joinMesh({ logLevel: 'error' })
  await openPool({ modules: [shop], size: 1, name: 'worker' }, async (pool) => {
    const drained = (await waitForActor('worker')).drainActor()
    await delay(5)
    // Time for the worker to stop, during which the pool cannot learn of it.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000)
    expect(await pool.run(who)).toBe('worker')
    expect(await drained).toEqual({ complete: true })
  })
})

test('a frozen member does not hold up the first calls of a service', async () => {
  await using _mesh = await joinMesh()
  await openNursery(async (nursery) => {
    const options = { modules: [shop], groups: ['shop'] }
    const { pid } = await readVitals(await nursery.startActor('frozen', options))
    await nursery.startActor('awake', { ...options, startMethod: 'thread' })
    process.kill(pid, 'SIGSTOP')
    expect(await Promise.all([shops.run(who), shops.run(who)])).toEqual(['awake', 'awake'])
    process.kill(pid, 'SIGCONT')
    await eventually('it gets calls again', async () => (await shops.run(who)) === 'frozen')
    nursery.cancel()
  })
})
