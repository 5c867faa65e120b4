import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import {
  findActors,
  joinMesh,
  members,
  openNursery,
  openPool,
  type Portal,
  readVitals,
  service,
  waitForActor,
} from '../../../index.ts'
import { SIGNAL_GRACE_MS } from '../../../nursery/root/stop-deadline.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { releasedBuild } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { blocks, echo, hold, open, shop, who, work } from './fixtures/shop.ts'

useRuntimeDir()
expectNothingLeft()

const MESH = ['--mesh', 'market']
const shops = service('shop')

async function startReplica(
  kind: 'root' | 'child' | 'embedded' | 'embedded-parent' | 'host',
  name: string,
): Promise<Program> {
  const program = await startProgram(new URL('./fixtures/replica.ts', import.meta.url), { args: [kind, name] })
  await program.waitForLine('ready')
  return program
}

async function untilServing(portal: Portal): Promise<void> {
  await eventually(`${portal.name} has a call`, async () => (await portal.stats()).served.inFlight > 0)
}

async function untilGroupIsEmpty(): Promise<void> {
  await eventually('the group is empty', () => members('shop').length === 0)
}

test('replacing every replica under load fails no call and runs none twice', { timeout: 120_000 }, async () => {
  await using _mesh = await joinMesh({ mesh: 'market' })
  const old = await Promise.all([
    startReplica('root', 'a'),
    startReplica('child', 'b'),
    startReplica('embedded', 'c'),
    startReplica('child', 'd'),
  ])
  const load = { sent: 0, isOver: false, errors: [] as unknown[] }
  const calling = Array.from({ length: 16 }, async () => {
    while (!load.isOver) await shops.run(work, load.sent++).catch((error: unknown) => load.errors.push(error))
  })
  const fresh = await startReplica('root', 'fresh')
  try {
    for (const replica of old) {
      await replica.waitForLine('ran ')
      if (replica === old.at(-1)) await greenroom('drain', 'd', ...MESH)
      else replica.kill('SIGTERM')
      await replica.waitForExit()
    }
  } finally {
    load.isOver = true
    await Promise.all(calling)
  }
  fresh.kill('SIGTERM')
  const all = [...old, fresh]
  const codes = await Promise.all(all.map(async (one) => (await one.waitForExit()).code))
  expect([...load.errors, ...all.flatMap(({ stderr }) => stderr)]).toEqual([])
  expect(codes).toEqual([143, 143, 0, 0, 143])
  const ran = all.flatMap(({ stdout }) => stdout.filter((line) => line.startsWith('ran ')))
  expect([ran.length, new Set(ran).size]).toEqual([load.sent, load.sent])
})

test('a root whose final clean-up is slow may use the rest of its drain time', async () => {
  const replica = await startReplica('root', 'starved')
  replica.kill('SIGTERM')
  expect(await replica.waitForExit(), `stderr: ${replica.stderr.join('\n')}`).toEqual({ code: 143, signal: null })
})

test('greenroom drain waits for the calls in flight, and is recorded as an act', async () => {
  await using _mesh = await joinMesh({ mesh: 'market' })
  const replica = await startReplica('root', 'a')
  const [call, portal] = [shops.run(hold), await waitForActor('a')]
  await untilServing(portal)
  const command = greenroom('drain', 'a', '--reason', 'upgrade', '--json', ...MESH)
  await untilGroupIsEmpty()
  await portal.run(open)
  expect(await call).toBe('a')
  expect(JSON.parse((await command).stdout)).toEqual({ name: 'a', id: portal.id, act: 'drain', reason: 'upgrade' })
  expect([await replica.waitForExit(), replica.stderr]).toEqual([{ code: 0, signal: null }, []])
  expect((await greenroom('events', ...MESH)).stdout).toMatch(/an observer, drains a \(\w+\), because: upgrade/)
})

test('greenroom drain fails if calls are cut off', async () => {
  await using _mesh = await joinMesh({ mesh: 'market' })
  const replica = await startReplica('root', 'a')
  const call = failureOf(shops.run(hold))
  await untilServing(await waitForActor('a'))
  const { stderr } = await greenroom('drain', 'a', '--within', '50ms', '--json', ...MESH)
  expect(JSON.parse(stderr)).toMatchObject({ error: { code: 'DRAIN_INCOMPLETE' } })
  expect(await call).toMatchObject({ cause: { code: 'CANCELLED' } })
  await replica.waitForLine('still running: shop#hold')
  await replica.waitForExit()
})

test('after SIGTERM to a root, a child, a whole tree or a host, calls outlast the grace period', async () => {
  await using _mesh = await joinMesh({ mesh: 'market', logLevel: 'error' })
  const roots = await Promise.all([
    startReplica('root', 'a'),
    startReplica('child', 'b'),
    startReplica('host', 'host'),
    startReplica('embedded-parent', 'c'),
  ])
  await waitForActor('host')
  await openNursery(
    async (nursery) => {
      const options = { modules: [shop], groups: ['shop'], drainMs: 60_000, restart: 'temporary' } as const
      const alone = await nursery.startActor('alone', options)
      const placed = await nursery.startActor('placed', { ...options, on: 'host' })
      const inTree = await waitForActor('b-child')
      const inService = await waitForActor('c-child')
      const portals = [await waitForActor('a'), inTree, inService, alone, placed]
      const calls = Promise.all(portals.map(({ id }) => shops.with({ where: (actor) => actor.id === id }).run(hold)))
      await Promise.all(portals.map(untilServing))
      for (const { pid } of [...roots, await readVitals(inTree), await readVitals(inService), await readVitals(alone)])
        process.kill(pid, 'SIGTERM')
      await untilGroupIsEmpty()
      await delay(SIGNAL_GRACE_MS + 200)
      for (const portal of portals) await portal.run(open)
      expect(await calls).toEqual(['a', 'b-child', 'c-child', 'alone', 'placed'])
    },
    { strategy: 'one-for-one' },
  )
  expect(await Promise.all(roots.map(async (root) => (await root.waitForExit()).code))).toEqual([143, 143, 143, 0])
})

test('draining a busy worker of a pool fails no task', async () => {
  await using _mesh = await joinMesh()
  await openPool({ modules: [shop], size: 1, name: 'worker' }, async (pool) => {
    const load = { isOver: false }
    function* inputs(): Generator<number> {
      for (let i = 0; !load.isOver; i++) yield i
    }
    await pool.run(who)
    const results = Array.fromAsync(pool.map(echo<number>, inputs()))
    const worker = await waitForActor('worker')
    await eventually('tasks run in batches', async () => (await worker.stats()).served.succeeded > 2_000)
    expect(await worker.drainActor()).toEqual({ complete: true })
    await pool.run(who)
    load.isOver = true
    expect((await results).filter((value, i) => value !== i)).toEqual([])
  })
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

test('draining a host fails no task of a pool that has a worker there', async () => {
  await using _mesh = await joinMesh({ mesh: 'market', logLevel: 'error' })
  const [drained, other] = await Promise.all([startReplica('host', 'drained'), startReplica('host', 'other')])
  const [host] = await Promise.all([waitForActor('drained'), waitForActor('other')])
  await openPool({ modules: [shop], size: 2, on: ['drained', 'other'], statespace: { delayMs: 5 } }, async (pool) => {
    const load = { isOver: false }
    function* inputs(): Generator<number> {
      for (let i = 0; !load.isOver; i++) yield i
    }
    const outcomes = Array.fromAsync(pool.mapSettled(work, inputs(), { readAhead: 8 }))
    expect(await host.drainActor()).toEqual({ complete: true })
    await drained.waitForExit()
    load.isOver = true
    expect((await outcomes).filter(({ status }) => status === 'rejected')).toEqual([])
  })
  other.kill('SIGTERM')
  await other.waitForExit()
})

test('a slow reader gets all of a large stream from a member that drains', async () => {
  await using _mesh = await joinMesh()
  await openNursery(async (nursery) => {
    const replica = await nursery.startActor('a', { modules: [shop], groups: ['shop'] })
    const [large, small] = [shops.run(blocks, 20, 1_000_000), shops.run(blocks, 3, 10)]
    await Promise.all([large.next(), small.next()])
    const drained = replica.drainActor()
    expect(await Array.fromAsync(large, async ({ length }) => await delay(10, length))).toEqual(
      Array(19).fill(1_000_000),
    )
    expect(await drained).toEqual({ complete: true })
    await eventually('it has ended', () => findActors('a').length === 0)
    expect(await Array.fromAsync(small)).toHaveLength(2)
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

test('an actor of the first release serves as a member, but cannot drain', { timeout: INSTALL_MS }, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'greenroom-service-'))
  onTestFinished(async () => await rm(folder, { recursive: true }))
  await writeFile(
    join(folder, 'old.mjs'),
    `import { expose, run, sleep } from ${JSON.stringify(join(await releasedBuild(), 'index.ts'))}
    const modules = [expose(import.meta, { who: () => 'old' }, 'shop')]
    await run(() => (console.log('ready'), sleep(600_000)), { mesh: 'market', name: 'old', groups: ['shop'], modules })`,
  )
  await using _mesh = await joinMesh({ mesh: 'market' })
  const old = await startProgram(join(folder, 'old.mjs'), { fromModules: true })
  await old.waitForLine('ready', 30_000)
  expect(await shops.run(who)).toBe('old')
  expect(await failureOf((await waitForActor('old')).drainActor())).toMatchObject({ code: 'NOT_ENDED' })
  old.kill('SIGTERM')
  await old.waitForExit()
})
