// Isolated: it adds interceptors while the process has no actor.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, expect, test, vi } from 'vitest'
import { intercept, joinMesh, openPool, service } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { Billing, charge, exposeBilling, passRequestIds, probes, requestId, requests } from '../fixtures/billing.ts'

useRuntimeDir()
expectNothingLeft()
afterEach(() => void vi.unstubAllEnvs())

test.each(['development', 'production'])(
  'each instance of an app has its own object and interceptors in %s',
  async (mode) => {
    vi.stubEnv('NODE_ENV', mode)
    const seen: string[] = []
    const note = (name: string) => intercept({ serve: (_call, next) => next().finally(() => seen.push(name)) })
    for (const currency of ['EUR', 'USD']) {
      using _before = note(`before ${currency}`)
      await using _mesh = await joinMesh({ modules: [exposeBilling(new Billing(currency))], groups: ['billing'] })
      note(`after ${currency}`)
      expect(await service('billing').run(charge, 10)).toBe(`10 ${currency}`)
      expect(seen).toEqual([`after ${currency}`, `before ${currency}`])
      exposeBilling(new Billing('CHF'))
      expect(await service('billing').run(charge, 10)).toBe('10 CHF')
      seen.length = 0
    }
  },
)

const REFUSE = { serve: () => Promise.reject(new Error('refused')) }

async function joinAndCall(): Promise<unknown> {
  await using _mesh = await joinMesh({ modules: [probes], groups: ['probes'] })
  return await service('probes').run(requestId)
}

test('a check that is added outside any actor holds for each actor of the process, until it is disposed', async () => {
  {
    using _check = intercept(REFUSE)
    for (let i = 0; i < 2; i++) await expect(joinAndCall()).rejects.toThrow('refused')
    await using mesh = await openTestMesh()
    const inChild = mesh.act(() => openPool({ modules: [probes], size: 1 }, (pool) => pool.run(requestId)))
    await expect(inChild).rejects.toThrow('refused')
  }
  await joinAndCall()
})

test('the limit on interceptors outside any actor names the cure', () => {
  const added = Array.from({ length: 64 }, () => intercept(REFUSE))
  expect(() => intercept(REFUSE)).toThrow('dispose')
  for (const one of added) one[Symbol.dispose]()
})

test.each([
  ['development', 'first second bundled reloaded', 2],
  ['production', 'first second second second', 0],
])('another object of a CommonJS module is told from another copy in %s', async (NODE_ENV, served, copies) => {
  const program = join(import.meta.dirname, '../fixtures/commonjs-objects.cjs')
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [program], {
    env: { ...process.env, NODE_ENV },
  })
  expect(stdout.trim()).toBe(served)
  expect(stderr.match(/labels#read was exposed again/g)).toHaveLength(1)
  expect(stderr.match(/a new copy/g) ?? []).toHaveLength(copies)
})

test('tasks that a pool would batch keep their own request ids', async () => {
  await using _mesh = await joinMesh()
  await openPool({ modules: [probes], setup: passRequestIds, size: 1 }, async (pool) => {
    const ids = Array.from({ length: 1_000 }, (_, i) => `r${i}`)
    const askAll = () => Promise.all(ids.map((id) => requests.run(id, () => pool.run(requestId))))
    expect(new Set(await askAll())).toEqual(new Set([undefined]))
    passRequestIds()
    expect(await askAll()).toEqual(ids)
  })
})

test('a check that is added while an actor leaves holds for the next one', async () => {
  const leaving = (await joinMesh()).leave()
  using _check = intercept(REFUSE)
  await leaving
  await expect(joinAndCall()).rejects.toThrow('refused')
})
