import { expect, test } from 'vitest'
import { joinMesh, waitForActor } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { startProgram } from '../../support/program.ts'
import { releasedFixture } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { charge, invoices, passRequestIds, probes, requests, till } from '../fixtures/billing.ts'

useRuntimeDir()
expectNothingLeft()

test.each(['0.1.0', '0.6.0'] as const)('release %s ignores meta', { timeout: INSTALL_MS }, async (release) => {
  const file = await releasedFixture(new URL('../fixtures/old-billing.ts', import.meta.url), release)
  await using _mesh = await joinMesh({ mesh: 'market', name: 'shop', modules: [probes] })
  passRequestIds()
  const old = await startProgram(file, { fromModules: true })
  await old.waitForLine('ready', 30_000)
  const portal = await waitForActor('old')
  await requests.run('a', async () => {
    expect(await portal.run(charge, 10)).toBe('10 DEM')
    expect(await portal.call('billing#charge', 10, new Uint8Array(2_000_000))).toBe('10 DEM')
    expect(await Array.fromAsync(portal.run(invoices, 1))).toEqual(['DEM'])
    await using context = await portal.openContext(till, 0)
    expect(context.started).toBe('DEM')
    expect(await portal.call('billing#askBack')).toBeUndefined()
  })
  expect((await portal.stats()).refused).toMatchObject({ calls: 0, traces: 0 })
  old.kill('SIGTERM')
  await old.waitForExit()
})
