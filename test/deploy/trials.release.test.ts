import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { service } from '../../index.ts'
import { startInProcess } from '../cli/support/greenroom.ts'
import { deadline } from '../support/headroom.ts'
import { HOST_RUNS_RELEASE } from '../support/lines.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { setWaitScale } from '../support/scaled-waits.ts'
import { crashing, edition, HOST } from './keeping.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command, price, rows } from './support.ts'

const studio = useStudio()
vi.setConfig({ testTimeout: deadline(300_000) })

const up = async (name: string): Promise<Host> => await new Host(studio, name, []).start()
const deploy = async (code: number, ...args: string[]) => await command(code, 'deploy', ...args)
const versions = async (): Promise<string[]> => (await rows()).map(({ version, state }) => `${version} ${state}`)

test('a crash on a later host fails the rollout, and all changed hosts are back when the command ends', async () => {
  await using _alpha = await up('alpha')
  await using _beta = await up('beta')
  await deploy(0, edition(studio, 'one'), '--on', 'alpha', 'beta', '--revert')
  const good = await versions()
  const { stderr } = await deploy(1, edition(studio, 'two', crashing(`${HOST} === 'beta'`)), '--trial', '4s', '--json')
  expect(stderr).toMatch(/TRIAL_FAILED[^]*failed its trial on beta: .*no database/)
  expect(await versions()).toEqual(good)
})

test('a file stays on a failed release by default, and one rollback skips all failed ones', async () => {
  await hostHere(studio)
  await deploy(0, edition(studio, 'one'), '--on', 'alpha')
  const good = await versions()
  for (const name of ['two', 'three']) {
    const { stderr } = await deploy(1, edition(studio, name, crashing()), '--trial', '1m')
    expect(stderr).toContain('the new version stays on alpha')
  }
  expect(await versions()).not.toEqual(good)
  await deploy(0, '--rollback')
  expect(await versions()).toEqual(good)
})

test('without a good release, a rollback takes the earlier one with a warning, and gives it another trial', async () => {
  await hostHere(studio)
  await deploy(1, edition(studio, 'one', crashing()), '--on', 'alpha', '--trial', '1m')
  await deploy(0, edition(studio, 'two'))
  const good = await versions()
  const { stderr } = await deploy(1, '--rollback', '--trial', '1m', '--revert')
  expect(stderr).toMatch(/release 1 has not passed its trial[^]*failed its trial on alpha/)
  expect(await versions()).toEqual(good)
})

test('a command that finds a deployment on no host names the hosts that have not answered', async () => {
  await using alpha = await up('alpha')
  const file = edition(studio, 'one')
  await deploy(0, file, '--on', 'alpha')
  alpha.program.kill('SIGSTOP')
  try {
    const ends = await Promise.all([command(4, 'undeploy', 'shop'), deploy(4, 'shop', '--rollback'), deploy(2, file)])
    for (const { stderr } of ends) expect(stderr).toMatch(/a host that has not answered, so try again: alpha/)
  } finally {
    alpha.program.kill('SIGCONT')
  }
})

test('--revert and --trial outlast the revert that they have caused', async () => {
  await using alpha = await up('alpha')
  await deploy(0, edition(studio, 'one'), '--on', 'alpha')
  const good = await versions()
  await deploy(1, edition(studio, 'two', crashing()), '--trial', '1m', '--revert')
  expect(await alpha.machine.fail('deploy', edition(studio, 'three', crashing()))).toContain('on trial for 60 s')
  expect(await versions()).toEqual(good)
})

test('a rollback brings no host a release that was meant only for another', async () => {
  await using _alpha = await up('alpha')
  await using _beta = await up('beta')
  await deploy(0, edition(studio, 'one'), '--on', 'alpha', 'beta')
  await deploy(0, edition(studio, 'canary'), '--on', 'alpha')
  const before = await versions()
  await deploy(0, edition(studio, 'three'))
  for (let round = 0; round < 2; round++) await deploy(0, '--rollback')
  expect(await versions()).toEqual(before)
  expect(studio.project.notes()).not.toContain('canary on beta')
})

test('a folder whose health fails late in its trial is reverted by default, and loses no request', async () => {
  await hostHere(studio)
  const site = new Site(studio.folder, await freePort())
  await deploy(0, site.write('one'), ...site.flags, '--health', '/healthz')
  const routes = 'healthz: (response) => { if (process.uptime() > 4) response.statusCode = 500 }'
  const answers = await site.underLoad(async () => {
    expect((await deploy(1, site.write('two', { routes }), '--trial', '4s')).stderr).toMatch(/failed its trial.*500/)
  })
  expect(answers).toEqual(['one', 'two'])
  expect(await site.get()).toBe('one')
})

test('a revert and a rollback work while the health check fails for all releases, and a deploy does not', async () => {
  await hostHere(studio)
  const site = new Site(studio.folder, await freePort())
  const outage = join(studio.folder, 'outage')
  const routes = `healthz: (response) => { if (fs.existsSync(${JSON.stringify(outage)})) response.statusCode = 503 }`
  await deploy(0, site.write('one', { routes }), ...site.flags, '--health', '/healthz', '--start-timeout', '6s')
  await deploy(0, site.write('two', { routes }), '--persist', 'uploads')
  const running = startInProcess('deploy', site.write('three', { routes }), '--trial', '1h', '--mesh', 'studio')
  await running.waitForLine(HOST_RUNS_RELEASE, 60_000)
  writeFileSync(outage, '')
  expect((await running.waitForExit(90_000)).code).toBe(1)
  expect(await site.get()).toBe('two')
  await deploy(0, '--rollback')
  await deploy(1, site.write('four', { routes }))
  expect(await site.get()).toBe('one')
})

test('a start that fails beside another deployment with its port names that one', async () => {
  await hostHere(studio)
  const site = new Site(studio.folder, await freePort())
  await deploy(0, site.write('one'), ...site.flags)
  expect((await deploy(1, site.folder, ...site.flags, '--name', 'twin')).stderr).toContain(
    'the deployment site has port',
  )
})

test('a first release that fails its trial is stopped, and its output stays', async () => {
  await hostHere(studio)
  const site = new Site(studio.folder, await freePort())
  const { stderr } = await deploy(1, site.write('one', { top: crashing() }), ...site.flags, '--trial', '1m')
  expect(stderr).toContain('so it is stopped')
  await expect(site.get()).rejects.toThrow('ECONNREFUSED')
  expect((await command(0, 'logs', 'site')).stdout).toContain('no database')
  await deploy(0, site.write('two'), ...site.flags)
})

test.each(['SIGINT', 'SIGKILL'] as const)('a host reverts by itself after %s to the command', async (signal) => {
  // After Ctrl-C, the host must not need the end of the lease.
  if (signal === 'SIGINT') setWaitScale(1)
  await using alpha = await up('alpha')
  await deploy(0, edition(studio, 'one'), '--on', 'alpha', '--revert')
  const good = await versions()
  const running = await alpha.machine.start('deploy', edition(studio, 'two'), '--trial', '1h')
  await running.waitForLine(HOST_RUNS_RELEASE, 60_000)
  running.kill(signal)
  await running.waitForExit()
  // oxlint-disable-next-line greenroom/scaled-timeouts -- after Ctrl-C, the wait must stay shorter than the lease
  await expect.poll(versions, { timeout: signal === 'SIGINT' ? 20_000 : deadline(20_000), interval: 500 }).toEqual(good)
})

test('a host that is killed in a trial fails the command, and comes back on the good release', async () => {
  await using alpha = await up('alpha')
  await deploy(0, edition(studio, 'one'), '--on', 'alpha', '--revert')
  const running = startInProcess('deploy', edition(studio, 'two'), '--trial', '1h', '--mesh', 'studio')
  await running.waitForLine(HOST_RUNS_RELEASE, 60_000)
  await alpha.stop('SIGKILL')
  expect((await running.waitForExit(90_000)).code).toBe(1)
  expect(running.stderr.join()).toContain('was interrupted on alpha')
  await alpha.start()
  await pollSlowly('it runs again', async () => (await rows())[0]!.state === 'running', 30_000)
  expect(studio.project.notes()).toEqual(['one on alpha', 'two on alpha', 'one on alpha'])
})

test('any of the last five releases comes back with its variables, also on a host that never had it', async () => {
  await using _alpha = await up('alpha')
  await using _beta = await up('beta')
  for (let number = 1; number <= 6; number++) {
    const hosts = number < 6 ? 'alpha' : 'alpha,beta'
    await deploy(0, edition(studio, `e${number}`), '--on', hosts, '--group', 'shops', '--env', `MOTTO=!${number}`)
  }
  const [{ version } = { version: '' }] = await rows()
  rmSync(studio.project.folder, { recursive: true })
  expect((await deploy(1, '--rollback', '--to', '1')).stderr).toContain("keeps a release '1'")
  expect((await deploy(0, '--rollback', '--to', '2', '--dry-run')).stdout).toContain('would return to release 2')
  await deploy(0, '--rollback', '--to', '#2', '--restore-env')
  expect(studio.project.notes().slice(-3)).toEqual(['e6 on beta!6', 'e2 on alpha!2', 'e2 on beta!2'])
  await deploy(0, '--rollback', '--to', version!.slice(0, 7), '--restore-env')
  expect(await service('shops').run(price)).toBe('e6')
})

test('a rollback and a revert past a migration of entities warn before they begin', async () => {
  await hostHere(studio)
  const carts = (migrations: string): string =>
    `function add() {}; export const carts = entity(import.meta, 'cart', { add }, { initial: () => 0, migrations: [${migrations}] });`
  await deploy(0, edition(studio, 'one', carts('')), '--on', 'alpha')
  await deploy(0, edition(studio, 'two', carts('')))
  expect((await deploy(0, '--rollback')).stderr).not.toContain('migration')
  const failing = edition(studio, 'three', carts('Number') + crashing())
  expect((await deploy(1, failing, '--revert', '--trial', '1m')).stderr).toContain("lacks a migration of 'cart'")
  await deploy(0, edition(studio, 'four', carts('Number')))
  expect((await deploy(0, '--rollback')).stderr).toMatch(/lacks a migration of 'cart'[^]*deploying version/)
})
