// These tests wait for time where their law is that nothing happens.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { beforeEach, expect, test, vi } from 'vitest'
import { DEPLOYMENTS } from '../../deploy/builtins.ts'
import { RunningRelease } from '../../deploy/runtime/running-release.ts'
import { findActors, joinMesh, waitForActor } from '../../index.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { eventually } from '../support/eventually.ts'
import { GREENROOM, Session } from '../features/debug/support/session.ts'
import { freePort, Site } from './site.ts'
import { Host, useStudio } from './studio.ts'
import { command } from './support.ts'

type Status = ReturnType<RunningRelease['status']>

vi.setConfig({ testTimeout: 240_000 })
const studio = useStudio()
let site: Site
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
})

/** Makes the check of one process, or of all, fail. */
function setFault(whose: string, fault: 'error' | 'hang' | 'spin' | 'close' | 'none'): void {
  const file = join(studio.folder, `fault-${whose}`)
  if (fault === 'none') rmSync(file)
  else writeFileSync(file, fault)
}

/** Each host listens on a loopback address of its own. Every other path answers with the process id. */
function serverCode(): string {
  return `
    const fs = process.getBuiltinModule('fs')
    const files = ['all', process.pid].map((whose) => ${JSON.stringify(studio.folder)} + '/fault-' + whose)
    const server = process.getBuiltinModule('http').createServer((request, response) => {
      const file = request.url === '/healthz' && files.find(fs.existsSync)
      const fault = file && fs.readFileSync(file, 'utf8')
      while (fault === 'spin');
      if (fault === 'close') setInterval(() => server.close(), 100)
      if (fault === 'error') response.statusCode = 503
      if (fault !== 'hang') response.end(String(process.pid))
    })
    server.listen(process.env.PORT, process.cwd().includes('/beta/') ? '127.0.0.2' : '127.0.0.1')`
}

async function deploy(kind: 'file' | 'folder', ...flags: string[]): Promise<void> {
  site.put('server.js', serverCode())
  const source = kind === 'file' ? [studio.project.write('one', { top: serverCode() })] : [site.folder]
  await command(0, 'deploy', ...source, '--name', 'site', ...site.flags, '--health', '/healthz', ...flags)
}

async function statusOf(host = 'alpha'): Promise<Status> {
  const [status] = await ask(await waitForActor(host), DEPLOYMENTS)
  return status as unknown as Status
}

async function until(expected: object, host?: string): Promise<void> {
  await expect.poll(async () => await statusOf(host), { timeout: 45_000, interval: 200 }).toMatchObject(expected)
}

test.for(['file', 'folder'] as const)(
  'the only instance of a %s is restarted each time that it hangs',
  async (kind) => {
    await using _alpha = await new Host(studio, 'alpha', []).start()
    await deploy(kind, '--drain', '10m')
    setFault(await site.get(), 'spin')
    await until({ ready: 1, restarts: 1, problem: expect.stringContaining('its event loop is blocked') })
    process.kill(Number(await site.get()), 'SIGSTOP')
    await until({ ready: 1, restarts: 2 })
    setFault(await site.get(), 'hang')
    const neverAnswered = site.get('/healthz').catch(String)
    await until({ state: 'running', ready: 0, health: [{ state: 'unhealthy' }] })
    await until({ state: 'restarting' })
    expect(await site.get()).toMatch(/^\d+$/)
    await until({ ready: 1, restarts: 3 })
    expect(await neverAnswered).toContain('socket hang up')
    expect((await command(0, 'logs', 'site')).stdout).toContain('was restarted, because /healthz has not answered')
  },
)

test('an instance that fails beside a healthy one is restarted, and loses no request', async () => {
  await using _alpha = await new Host(studio, 'alpha', []).start()
  await deploy('folder', '--instances', '2')
  setFault(await site.get(), 'error')
  const answers = await site.underLoad(async () => await until({ ready: 2, restarts: 1 }))
  expect(answers.join('')).toMatch(/^\d+$/)
  setFault(await site.get(), 'close')
  await until({ ready: 2, restarts: 2, problem: expect.stringContaining('no longer listens') })
})

test('an outage on all hosts restarts nothing, and a fault on one host does', async () => {
  await using _alpha = await new Host(studio, 'alpha', []).start()
  await using _beta = await new Host(studio, 'beta', []).start()
  await deploy('folder', '--on', 'alpha', 'beta')
  const pid = await site.get()
  const heldBack = { state: 'unhealthy', restarts: 0, problem: expect.stringContaining('held back') }
  for (const fault of ['error', 'hang'] as const) {
    setFault('all', fault)
    await delay(30_000)
    for (const host of ['alpha', 'beta']) expect((await statusOf(host)).health).toEqual([heldBack])
    expect(await site.get()).toBe(pid)
    setFault('all', 'none')
    for (const host of ['alpha', 'beta']) await until({ ready: 1, restarts: 0 }, host)
  }
  setFault(pid, 'error')
  await until({ ready: 1, restarts: 1, problem: expect.stringContaining('status 503') })
})

test('an instance that is restarted during an outage serves, and is not restarted again', async () => {
  await using _alpha = await new Host(studio, 'alpha', []).start()
  await deploy('folder', '--start-timeout', '15s')
  setFault('all', 'hang')
  await until({ health: [{ state: 'unhealthy', restarts: 1 }] })
  const pid = await site.get()
  await delay(25_000)
  setFault('all', 'none')
  await until({ ready: 1, restarts: 1 })
  expect(await site.get()).toBe(pid)
})

test('a suspended machine restarts nothing', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  await deploy('folder')
  const pid = Number(await site.get())
  process.kill(pid, 'SIGSTOP')
  // By then one check has failed, and the next one is under way.
  await delay(9_500)
  alpha.program.kill('SIGSTOP')
  await delay(10_000)
  alpha.program.kill('SIGCONT')
  await delay(300)
  process.kill(pid, 'SIGCONT')
  await eventually('the host is back', () => findActors('alpha').length > 0, 20_000)
  await until({ ready: 1, restarts: 0 })
})

test('an actor that is paused in the debugger is not restarted', async () => {
  await using _alpha = await new Host(studio, 'alpha', ['--allow-debug']).start()
  await deploy('file')
  using session = new Session(studio.folder, [...GREENROOM, 'debug', 'site', '--mesh', 'studio'])
  await session.see(/site>$/)
  await session.type('pause')
  const answer = site.get()
  expect(await Promise.race([answer, delay(20_000, 'paused')])).toBe('paused')
  expect(await statusOf()).toMatchObject({ ready: 1, restarts: 0 })
  session.terminal.press('-l', '--', 'continue\r')
  await answer
})

test('a confirmation reports a hang that has only just begun, and forgives one failed check', async () => {
  using starts = vi.spyOn(RunningRelease.prototype, 'startOnce')
  await studio.laptop.leave()
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
  await deploy('folder')
  const running = starts.mock.contexts[0] as RunningRelease
  const problems: string[] = []
  running.onProblem = (problem) => void problems.push(problem)
  setFault('all', 'error')
  await Promise.all([running.confirmHealth(), delay(500).then(() => setFault('all', 'none'))])
  expect(problems).toEqual([])
  setFault('all', 'hang')
  await running.confirmHealth()
  expect(problems).toEqual(['instance 0 is unhealthy: /healthz has not answered in 5000 ms'])
})
