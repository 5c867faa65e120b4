import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { Cancelled, cancelScope, InvalidArgument, startPool } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { echo, hold, obey, seen, tasks } from './fixtures/tasks.ts'

const options = { modules: [tasks], size: 1 }

beforeEach(() => {
  Object.assign(seen, { started: [], ended: [], released: new Set() })
  onTestFinished(watchLeftovers())
})

test('a started pool outlives a cancel of its caller', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    const { value: pool } = await cancelScope(async (scope) => {
      const started = await startPool(options)
      scope.cancel()
      return started
    })
    expect(await pool!.run(echo, 1)).toBe(1)
  })
})

test("its actor's drain finishes the running task, cancels the queued one, and ends the pool quietly", async () => {
  const log: string[] = []
  onTestFinished(redirectLogs((line) => log.push(line)))
  await using mesh = await openTestMesh({ logLevel: 'warn' })
  const server = await mesh.startActor('server', { drainMs: 30_000 })
  const pool = await server.act(() => startPool(options))
  const { drain } = await server.act(currentRuntime)
  const running = server.act(() => pool.run(hold, 'running'))
  const queued = failureOf(server.act(() => pool.run(hold, 'queued')))
  await eventually('a task runs', () => seen.started.length === 1)

  const left = server.leave()
  await eventually('the drain has begun', () => drain.hasBegun)
  seen.released.add('running')
  expect(await running).toEqual(expect.any(String))
  await left
  expect(await queued).toBeInstanceOf(Cancelled)
  expect(pool.workers).toEqual([])
  await expect(pool.run(echo, 1)).rejects.toThrow(InvalidArgument)
  expect(log.filter((line) => line.includes('a pool'))).toEqual([])
})

test('a cancel during the start leaves no worker', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    await cancelScope(async (scope) => {
      const starting = startPool({ ...options, setup: [hold, 'setup'] })
      await eventually('the set-up runs', () => seen.started.length === 1)
      scope.cancel()
      await expect(starting).rejects.toThrow(Cancelled)
    })
    expect(currentRuntime().children.list()).toEqual([])
  })
})

test('a pool that cannot start throws to its caller', async () => {
  await using mesh = await openTestMesh()
  await expect(mesh.act(() => startPool({ modules: [] }))).rejects.toThrow('startPool')
  const starting = mesh.act(() => startPool({ ...options, setup: [obey, 'throw'] }))
  await expect(starting).rejects.toMatchObject({ code: 'BOOT_FAILED' })
})
