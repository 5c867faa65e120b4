// Health checks that fail everywhere. These tests wait for time, because their law is that nothing happens.
import { setTimeout as delay } from 'node:timers/promises'
import { beforeEach, expect, test, vi } from 'vitest'
import { HEALTH_CANARY_MS, scaled } from '../../deploy/waits.ts'
import { deadline } from '../support/headroom.ts'
import { setWaitScale } from '../support/scaled-waits.ts'
import { CheckedSite, untilStatus } from './checked-site.ts'
import { Host, hostHere, useStudio } from './studio.ts'

vi.setConfig({ testTimeout: deadline(240_000) })
const studio = useStudio()
let site: CheckedSite
beforeEach(async () => {
  site = await CheckedSite.create(studio)
})

test('an outage on all hosts restarts nothing, and a fault on one host does', async () => {
  // Two hung checks must end well before the first host tries a restart.
  setWaitScale(0.4)
  await using _alpha = await new Host(studio, 'alpha', []).start()
  await using _beta = await new Host(studio, 'beta', []).start()
  await site.deploy('folder', '--on', 'alpha', 'beta')
  const pid = await site.get()
  const heldBack = { state: 'unhealthy', restarts: 0, problem: expect.stringContaining('held back') }
  for (const fault of ['error', 'hang'] as const) {
    site.setFault('all', fault)
    await delay(scaled(HEALTH_CANARY_MS) / 2)
    for (const host of ['alpha', 'beta']) await untilStatus({ health: [heldBack] }, host)
    expect(await site.get()).toBe(pid)
    site.setFault('all', 'none')
    for (const host of ['alpha', 'beta']) await untilStatus({ ready: 1, restarts: 0 }, host)
  }
  site.setFault(pid, 'error')
  await untilStatus({ ready: 1, restarts: 1, problem: expect.stringContaining('status 503') })
})

test('an instance that is restarted during an outage serves, and is not restarted again', async () => {
  await hostHere(studio)
  await site.deploy('folder', '--start-timeout', '15s')
  site.setFault('all', 'hang')
  await untilStatus({ health: [{ state: 'unhealthy', restarts: 1 }] })
  const pid = await site.get()
  await delay(12_000)
  site.setFault('all', 'none')
  await untilStatus({ ready: 1, restarts: 1 })
  expect(await site.get()).toBe(pid)
})
