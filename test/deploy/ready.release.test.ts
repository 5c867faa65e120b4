// What a host tells its service manager and its monitoring.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { freePort, Site } from './site.ts'
import { Host, useStudio } from './studio.ts'
import { command } from './support.ts'

const studio = useStudio()
let site: Site
let flag: string
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
  flag = join(studio.folder, 'flag')
})

const ifFlag = (): string => `fs.existsSync(${JSON.stringify(flag)})`

test('health and systemd wait until a host that has started serves', async () => {
  const bin = join(studio.folder, 'bin')
  const notified = join(studio.folder, 'notified')
  mkdirSync(bin)
  writeFileSync(join(bin, 'systemd-notify'), `#!/bin/sh\necho "$NOTIFY_SOCKET $*" >'${notified}'`, { mode: 0o755 })
  const env = { NOTIFY_SOCKET: '/its/socket', PATH: `${bin}:${process.env['PATH']}` }
  await using alpha = await new Host(studio, 'alpha', [], { env }).start()
  const listen = `const timer = setInterval(() => ${ifFlag()} || (clearInterval(timer), server.listen(process.env.PORT)), 20)`
  await command(0, 'deploy', site.write('one', { listen }), ...site.flags)
  expect(await site.get('/env')).not.toContain('NOTIFY_SOCKET')

  await alpha.stop()
  rmSync(notified)
  writeFileSync(flag, '')
  await alpha.start()
  expect(await alpha.machine.fail('health', '--wait', '1s')).toContain('site')
  expect(JSON.parse(await alpha.machine.run('health', '--no-wait', '--json'))).toMatchObject([
    { unready: [{ state: 'starting' }] },
  ])
  expect(existsSync(notified)).toBe(false)

  const waiting = alpha.machine.run('health')
  rmSync(flag)
  await waiting
  expect(await site.get()).toBe('one')
  await eventually('systemd is told', () => readFileSync(notified, 'utf8') === '/its/socket --ready\n')
})

test('a deployment that cannot start fails the check only while another host serves it', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  await using _beta = await new Host(studio, 'beta', []).start()
  const top = `if (process.getBuiltinModule('fs').existsSync(${JSON.stringify(flag)})) throw new Error('no licence')`
  await command(0, 'deploy', studio.project.write('one', { top }), '--on', 'alpha', 'beta')
  await alpha.stop()
  writeFileSync(flag, '')
  await alpha.start()
  const states = async (): Promise<string> => {
    const [{ unready }] = JSON.parse(await alpha.machine.run('health', '--no-wait', '--json')) as [
      { unready: { state: string }[] },
    ]
    return unready.map(({ state }) => state).join()
  }
  await pollSlowly('its start has failed', async () => (await states()) === 'failing', 60_000)
  expect(await alpha.machine.fail('health', '--wait', '1s')).toContain('no licence')

  await command(0, 'undeploy', 'shop', '--on', 'beta')
  expect(JSON.parse(await alpha.machine.run('health', '--json'))).toMatchObject([{ unready: [{ state: 'down' }] }])
})

test('/readyz fails while a deployment that has served keeps crashing here, and serves on another host', async () => {
  const port = await freePort()
  await using _alpha = await new Host(studio, 'alpha', ['--metrics', `:${port}`], { env: { FRAGILE: '1' } }).start()
  await using _beta = await new Host(studio, 'beta', []).start()
  const statusOf = async (path: string): Promise<number> =>
    (await fetch(`http://127.0.0.1:${port}${path}`, { method: 'HEAD', headers: { connection: 'close' } })).status
  const isBroken = `process.env.FRAGILE && process.getBuiltinModule('fs').existsSync(${JSON.stringify(flag)})`
  const top = `const check = () => { if (${isBroken}) process.exit(1) }; check(); setInterval(check, 20).unref()`
  await command(0, 'deploy', studio.project.write('one', { top }), '--on', 'alpha', 'beta')
  expect(await statusOf('/readyz')).toBe(200)
  writeFileSync(flag, '')
  await pollSlowly('it is not ready', async () => (await statusOf('/readyz')) === 503, 30_000)
  expect(await statusOf('/healthz')).toBe(200)
  rmSync(flag)
  await pollSlowly('it is ready again', async () => (await statusOf('/readyz')) === 200, 60_000)
})

test("a host's metrics have each deployment's release, health and reverts", async () => {
  const port = await freePort()
  await using _alpha = await new Host(studio, 'alpha', ['--metrics', `:${port}`]).start()
  const sample = async (name: string, label = ''): Promise<number> => {
    const lines = (
      await (await fetch(`http://127.0.0.1:${port}/metrics`, { headers: { connection: 'close' } })).text()
    ).split('\n')
    const line = lines.find(
      (one) => one.startsWith(`greenroom_deployment_${name}{`) && one.includes(`deployment="site"${label}`),
    )
    return Number(line?.split(' ').at(-1))
  }
  const routes = `healthz: (response) => void (response.statusCode = ${ifFlag()} ? 503 : 200)`
  await command(0, 'deploy', site.write('one', { routes }), ...site.flags, '--health', '/healthz')
  expect([
    await sample('release'),
    await sample('instances', ',state="running"'),
    await sample('reverts_total'),
  ]).toEqual([1, 1, 0])

  await command(1, 'deploy', site.write('two', { top: 'setTimeout(() => process.exit(1), 4000)' }), '--trial', '30s')
  expect([await sample('release'), await sample('reverts_total')]).toEqual([1, 1])

  writeFileSync(flag, '')
  await pollSlowly('it is unhealthy', async () => (await sample('instances', ',state="unhealthy"')) === 1, 30_000)
  expect(await sample('instances', ',state="running"')).toBe(0)
})
