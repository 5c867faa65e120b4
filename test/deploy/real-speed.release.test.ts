// The other tests of deployments shorten the waits of deploy/waits.ts. This one has those that users get.
import { expect, test, vi } from 'vitest'
import { deadline } from '../support/headroom.ts'
import { setWaitScale } from '../support/scaled-waits.ts'
import { CheckedSite, statusOf, untilStatus } from './checked-site.ts'
import { Host, useStudio } from './studio.ts'
import { command } from './support.ts'

vi.setConfig({ testTimeout: deadline(240_000) })

const studio = useStudio()

test('at real speed, a file has the default trial and drain, and is restarted each time that it hangs', async () => {
  setWaitScale(1)
  await using alpha = await new Host(studio, 'alpha', []).start()
  const site = await CheckedSite.create(studio)
  const began = performance.now()
  await alpha.machine.run('deploy', ...site.prepare('file'))
  expect(performance.now() - began).toBeGreaterThan(10_000)
  expect((await statusOf()).current).toMatchObject({ drainMs: 30_000, rollout: { trialMs: 10_000 } })

  site.setFault(await site.get(), 'spin')
  await untilStatus({ ready: 1, restarts: 1, problem: expect.stringContaining('its event loop is blocked') })
  process.kill(Number(await site.get()), 'SIGSTOP')
  await untilStatus({ ready: 1, restarts: 2 })

  const hung = await site.get()
  const hungAt = performance.now()
  site.setFault(hung, 'hang')
  const neverAnswered = site.get('/healthz').catch(String)
  await untilStatus({ state: 'running', ready: 0, health: [{ state: 'unhealthy' }] })
  await untilStatus({ state: 'restarting' })
  expect(performance.now() - hungAt).toBeGreaterThan(16_000)
  expect(await site.get()).toMatch(/^\d+$/)
  await untilStatus({ ready: 1, restarts: 3 })
  expect(await neverAnswered).toContain('socket hang up')
  expect((await command(0, 'logs', 'site')).stdout).toContain('was restarted, because /healthz has not answered')
})
