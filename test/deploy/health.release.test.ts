// These tests wait for time where their law is that nothing happens.
// A hung check takes its whole timeout of 5 s, which is not scaled.
import { setTimeout as delay } from 'node:timers/promises'
import { beforeEach, expect, test, vi } from 'vitest'
import { findActors } from '../../index.ts'
import { GREENROOM, Session } from '../features/debug/support/session.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { setWaitScale } from '../support/scaled-waits.ts'
import { CheckedSite, statusOf, untilStatus } from './checked-site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command } from './support.ts'

vi.setConfig({ testTimeout: deadline(240_000) })
const studio = useStudio()
let site: CheckedSite
beforeEach(async () => {
  site = await CheckedSite.create(studio)
})

test('the only instance of a folder is restarted each time that it hangs', async () => {
  await hostHere(studio)
  await site.deploy('folder', '--drain', '10m')
  process.kill(Number(await site.get()), 'SIGSTOP')
  await untilStatus({ ready: 1, restarts: 1 })
  site.setFault(await site.get(), 'hang')
  const neverAnswered = site.get('/healthz').catch(String)
  await untilStatus({ state: 'restarting' })
  expect(await site.get()).toMatch(/^\d+$/)
  await untilStatus({ ready: 1, restarts: 2 })
  expect(await neverAnswered).toContain('socket hang up')
  expect((await command(0, 'logs', 'site')).stdout).toContain('was restarted, because /healthz has not answered')
})

test('an instance that fails beside a healthy one is restarted, and loses no request', async () => {
  await hostHere(studio)
  await site.deploy('folder', '--instances', '2')
  site.setFault(await site.get(), 'error')
  const answers = await site.underLoad(async () => await untilStatus({ ready: 2, restarts: 1 }))
  expect(answers.join('')).toMatch(/^\d+$/)
  site.setFault(await site.get(), 'close')
  await untilStatus({ ready: 2, restarts: 2, problem: expect.stringContaining('no longer listens') })
})

test('a suspended machine restarts nothing', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  await site.deploy('folder')
  const pid = Number(await site.get())
  process.kill(pid, 'SIGSTOP')
  // By then one check has failed, and the next one is under way.
  await delay(7_500)
  alpha.program.kill('SIGSTOP')
  await delay(6_000)
  alpha.program.kill('SIGCONT')
  await delay(300)
  process.kill(pid, 'SIGCONT')
  await eventually('the host is back', () => findActors('alpha').length > 0, 20_000)
  await untilStatus({ ready: 1, restarts: 0 })
})

test('an actor that is paused in the debugger is not restarted', async () => {
  await using _alpha = await new Host(studio, 'alpha', ['--allow-debug']).start()
  await site.deploy('file')
  using session = new Session(studio.folder, [...GREENROOM, 'debug', 'site', '--mesh', 'studio'])
  await session.see(/site>$/)
  await session.type('pause')
  const answer = site.get()
  expect(await Promise.race([answer, delay(13_000, 'paused')])).toBe('paused')
  expect(await statusOf()).toMatchObject({ ready: 1, restarts: 0 })
  session.terminal.press('-l', '--', 'continue\r')
  await answer
})

test('the end of a trial forgives one failed check, and reports a hang that has only just begun', async () => {
  // The confirmation must outlast two hung checks.
  setWaitScale(1)
  await hostHere(studio)
  // The first check makes an instance ready, and the second one is the confirmation's.
  const write = (edition: string, check: string): string =>
    site.write(edition, { top: 'let checks = 0', routes: `checks: () => checks, healthz: (response) => { ${check} }` })
  const flaky = write('flaky', 'if (++checks === 2) response.statusCode = 503')
  await command(0, 'deploy', flaky, ...site.flags, '--health', '/healthz')
  expect(Number(await site.get('/checks'))).toBeGreaterThan(2)

  const { stderr } = await command(
    1,
    'deploy',
    write('hung', 'if (++checks > 1) return delay(1e9)'),
    '--drain',
    '0',
    '--json',
  )
  expect(stderr).toMatch(/TRIAL_FAILED[^]*\/healthz/)
})
