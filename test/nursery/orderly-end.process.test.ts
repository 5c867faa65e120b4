import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  currentActor,
  joinMesh,
  type Nursery,
  openNursery,
  openPool,
  run,
  sleep,
  startPool,
  waitForActor,
} from '../../index.ts'
import { ORDERLY_GRACE_MS } from '../../nursery/process/orderly-end.ts'
import { readVitals } from '../../observe.ts'
import { openTestMesh } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { makeRuntimeDir } from '../support/runtime-dir.ts'
import { sideBySide } from '../support/side-by-side.ts'
import {
  blockAtExit,
  context,
  deafStream,
  failAtExit,
  finishing,
  flushAndFail,
  flushAtExit,
  flushInWorker,
  lead,
  stream,
  twoSteps,
} from './fixtures/finishing.ts'

expectNothingLeft()

/** Longer than the grace period of a cancel, with its SIGKILL. */
const SLOW_MS = 1_500
const FLUSHED = ['flushing', 'flushed']
const CUT_OFF = { code: 'ACTOR_DIED', message: expect.stringContaining('graceMs') }
const modules = [finishing]

/** A file in which actors note their steps. */
function journal(): { file: string; steps: () => string[]; until: (step: string) => Promise<unknown> } {
  const folder = makeRuntimeDir()
  onTestFinished(() => folder[Symbol.dispose]())
  const file = join(folder.path, 'steps')
  const steps = (): string[] => (existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : [])
  return { file, steps, until: async (step) => await eventually(step, () => steps().includes(step), 15_000) }
}

async function msOf(work: Promise<unknown>): Promise<number> {
  const start = performance.now()
  await Promise.allSettled([work])
  return performance.now() - start
}

describe('a slow onExit handler finishes', { timeout: deadline(30_000) }, () => {
  test.each(['process', 'thread'] as const)('in a one-shot and in its own children, each a %s', async (startMethod) => {
    const [own, nested] = [journal(), journal()]
    await using _mesh = await joinMesh({ startMethod })
    await openNursery(async (nursery) => {
      await nursery.runInActor({ name: 'brief', graceMs: 0 }, flushAtExit, own.file, SLOW_MS)
      await nursery.runInActor('parent', flushInWorker, nested.file, SLOW_MS, startMethod)
    })
    expect([own.steps(), nested.steps()]).toEqual([FLUSHED, FLUSHED])
  })

  test('in a hosted one-shot, in the workers of a pool, and after a drain', async () => {
    await using mesh = await openTestMesh()
    await mesh.startActor('alpha', { allowSpawn: true })
    const drain = async (nursery: Nursery, file: string, options = {}): Promise<void> => {
      const portal = await nursery.startActor('drained', { modules, ...options })
      await portal.run(flushAtExit, file, SLOW_MS)
      await portal.drainActor()
      nursery.cancel()
    }
    const ends: Record<string, (file: string) => Promise<unknown>> = {
      hosted: (file) => openNursery((one) => one.runInActor({ name: 'far', on: 'alpha' }, flushAtExit, file, SLOW_MS)),
      pool: (file) => openPool({ modules, size: 1 }, (pool) => pool.run(flushAtExit, file, SLOW_MS)),
      spent: (file) => openPool({ modules, size: 1, maxTasks: 1 }, (pool) => pool.run(flushAtExit, file, SLOW_MS)),
      drained: (file) => openNursery((nursery) => drain(nursery, file)),
      drainedOnHost: (file) => openNursery((nursery) => drain(nursery, file, { on: 'alpha' })),
    }
    await sideBySide(Object.keys(ends), async (name) => {
      const { file, steps } = journal()
      await mesh.act(() => ends[name]!(file))
      expect(steps()).toEqual(FLUSHED)
    })
  })

  test('in a root whose main function returns', async () => {
    const { file, steps } = journal()
    await run(() => flushAtExit(file, SLOW_MS))
    expect(steps()).toEqual(FLUSHED)
  })

  test.each([undefined, 5_000])('in the supervised children of a root that leaves with drainMs %s', async (drainMs) => {
    const { file, steps } = journal()
    await using mesh = await openTestMesh()
    const root = await mesh.startActor('root', drainMs === undefined ? {} : { drainMs })
    const started = Promise.withResolvers<void>()
    const supervise = async (nursery: Nursery): Promise<void> => {
      for (const name of ['a', 'b']) await (await nursery.startActor(name, { modules })).run(flushAtExit, file, SLOW_MS)
      started.resolve()
    }
    const ended = root.act(() => openNursery(supervise, { strategy: 'one-for-one' })).catch((error: unknown) => error)
    await started.promise
    await root.leave()
    expect(await ended).toMatchObject({ code: 'CANCELLED' })
    expect(steps()).toEqual([...FLUSHED, ...FLUSHED])
  })
})

describe('plain calls', { timeout: deadline(30_000) }, () => {
  test('finish at leave(), which first ends streams, contexts and singletons, and refuses new calls', async () => {
    const { file, steps, until } = journal()
    await using mesh = await openTestMesh()
    const bank = await mesh.startActor('bank', { modules })
    const endless = [
      mesh.act(() => Array.fromAsync(bank.portal.run(stream, file))),
      mesh.act(async () => await (await bank.portal.openContext(context, file)).result()),
      mesh.act(() => bank.portal.run(lead, file, 'called')),
      bank.act(() => lead(file, 'own')),
    ].map((work) => work.catch(() => 'cancelled'))
    const names = ['stream', 'context', 'called', 'own']
    for (const name of names) await until(`${name} runs`)
    const transfer = mesh.act(() => bank.portal.run(twoSteps, file, deadline(SLOW_MS)))
    await until('debited')
    const left = bank.leave()
    await expect(mesh.act(() => bank.portal.run(twoSteps, file, 0))).rejects.toMatchObject({
      cause: { code: 'DRAINING' },
    })
    expect(await transfer).toBe('done')
    await left
    expect(steps().slice(-5, -1).toSorted()).toEqual(names.map((name) => `${name} ended`).toSorted())
    expect(await Promise.all(endless)).toEqual(names.map(() => 'cancelled'))
  })

  test("finish in a leaving root's children", async () => {
    const { file, until } = journal()
    await using mesh = await openTestMesh()
    const root = await mesh.startActor('root')
    await root.act(() => startPool({ name: 'teller', modules, size: 1 }))
    const transfer = mesh.act(async () => await (await waitForActor('teller')).run(twoSteps, file, SLOW_MS))
    await until('debited')
    await root.leave()
    expect(await transfer).toBe('done')
  })

  test('keep the children of a leaving root, although a service manager signals those too', async () => {
    const { file, until } = journal()
    const mesh = await joinMesh({ modules })
    const pool = await startPool({ name: 'teller', modules, size: 1 })
    const { pid } = await readVitals(await waitForActor('teller'))
    const { workers } = pool
    const transfer = (await waitForActor(mesh.actor.name)).run(twoSteps, file, deadline(SLOW_MS))
    await until('debited')
    const left = mesh.leave()
    process.kill(pid, 'SIGTERM')
    await sleep(SLOW_MS)
    expect(pool.workers).toEqual(workers)
    await Promise.allSettled([transfer])
    await left
    await until('credited')
  })

  test.each(['drainMs: 0', 'a cancel'])('are cancelled at leave() with %s', async (how) => {
    const { file, until } = journal()
    await using mesh = await openTestMesh()
    const bank = await mesh.startActor('bank', how === 'a cancel' ? { modules } : { modules, drainMs: 0 })
    const transfer = mesh.act(() => bank.portal.run(twoSteps, file, 600_000)).catch((error: unknown) => error)
    await until('debited')
    const leaving = msOf(bank.leave())
    if (how === 'a cancel') await mesh.act(() => bank.portal.cancelActor())
    expect(await leaving).toBeLessThan(ORDERLY_GRACE_MS / 2)
    expect(await transfer).toMatchObject({ cause: { code: 'CANCELLED' } })
  })

  test('are not awaited if there are none, whatever streams and singletons run', async () => {
    const { file, until } = journal()
    await using mesh = await openTestMesh({ logLevel: 'silent' })
    const bank = await mesh.startActor('bank', { modules })
    const endless = Promise.allSettled([
      mesh.act(() => Array.fromAsync(bank.portal.run(deafStream))),
      mesh.act(() => bank.portal.run(lead, file, 'called')),
    ])
    await until('called runs')
    expect(await msOf(bank.leave())).toBeLessThan(ORDERLY_GRACE_MS / 2)
    await endless
  })
})

describe('a failure or a cancel does not get the time of an orderly end', { timeout: deadline(30_000) }, () => {
  test('in a one-shot that throws, or in a main function that does', async () => {
    const { file, steps } = journal()
    const main = async (): Promise<void> => {
      flushAtExit(file, ORDERLY_GRACE_MS / 2)
      await openNursery((nursery) => nursery.runInActor('failing', flushAndFail, file, ORDERLY_GRACE_MS / 2))
    }
    await expect(run(main, { logLevel: 'silent' })).rejects.toThrow('the main task failed')
    expect(steps()).not.toContain('flushed')
  })

  test('and cuts short one that has begun', async () => {
    await using mesh = await joinMesh({ allowSpawn: true, startMethod: 'thread', logLevel: 'silent' })
    const ends: Record<string, (nursery: Nursery, file: string) => Promise<unknown>> = {
      local: (nursery, file) => nursery.runInActor('near', flushAtExit, file, -1),
      hosted: (nursery, file) => nursery.runInActor({ name: 'far', on: mesh.actor.name }, flushAtExit, file, -1),
      pool: (_nursery, file) => openPool({ modules, size: 1 }, (pool) => pool.run(flushAtExit, file, -1)),
    }
    await sideBySide(Object.keys(ends), async (name) => {
      const { file, until } = journal()
      const opened = Promise.withResolvers<Nursery>()
      const ended = openNursery(async (nursery) => {
        opened.resolve(nursery)
        await ends[name]!(nursery, file)
      })
      await until('flushing')
      ;(await opened.promise).cancel()
      expect(await msOf(ended)).toBeLessThan(ORDERLY_GRACE_MS / 2)
      await expect(ended).rejects.toMatchObject(CUT_OFF)
    })
  })
})

test('clean-up that is cut off fails its nursery, its pool or leave()', { timeout: deadline(40_000) }, async () => {
  const { file } = journal()
  const mesh = await joinMesh({ allowSpawn: true, startMethod: 'thread', logLevel: 'silent' })
  const on = mesh.actor.name
  const ends: Record<string, () => Promise<unknown>> = {
    hanging: () => openNursery((nursery) => nursery.runInActor('hanging', flushAtExit, file, -1)),
    blocked: () => openNursery((nursery) => nursery.runInActor({ name: 'blocked', on }, blockAtExit)),
    pool: () => openPool({ modules, size: 1 }, (pool) => pool.run(flushAtExit, file, -1)),
    supervised: () =>
      openNursery(
        async (nursery) => {
          await (await nursery.startActor('supervised', { modules })).run(flushAtExit, file, -1)
          nursery.cancel()
        },
        { strategy: 'one-for-one', graceMs: deadline(1_000) },
      ),
  }
  await sideBySide(Object.keys(ends), async (name) => await expect(ends[name]!()).rejects.toMatchObject(CUT_OFF))
  currentActor().onExit(() => sleep(600_000))
  const leaving = mesh.leave()
  expect(await msOf(leaving)).toBeGreaterThan(0.9 * ORDERLY_GRACE_MS)
  await expect(leaving).rejects.toMatchObject({ code: 'CLEAN_UP_CUT_OFF' })
})

test('an onExit handler that throws fails its nursery, its pool or leave()', async () => {
  const mesh = await joinMesh()
  await expect(openNursery((nursery) => nursery.runInActor('flusher', failAtExit))).rejects.toThrow('the disk is full')
  await expect(openPool({ modules, size: 1 }, (pool) => pool.run(failAtExit))).rejects.toThrow('the disk is full')
  failAtExit()
  await expect(mesh.leave()).rejects.toMatchObject({ code: 'CLEAN_UP_FAILED', cause: expect.any(RangeError) })
})
