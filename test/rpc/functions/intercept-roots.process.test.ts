// Isolated: it adds interceptors while the process has no actor.
import { afterEach, expect, test, vi } from 'vitest'
import { intercept, joinMesh, openPool, service } from '../../../index.ts'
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
      note(`before ${currency}`)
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
