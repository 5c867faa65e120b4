import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { CATCH_UP } from '../../deploy/builtins.ts'
import { waitForActor } from '../../index.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { setWaitScale } from '../support/scaled-waits.ts'
import { edition, expectEditions, HOST } from './keeping.ts'
import { Host, useStudio } from './studio.ts'
import { command, rows } from './support.ts'

const studio = useStudio()
vi.setConfig({ testTimeout: deadline(300_000) })

const up = async (name: string, ...flags: string[]) => await new Host(studio, name, ['--tag', 'web', ...flags]).start()
const deploy = async (code: number, ...args: string[]) => await command(code, 'deploy', ...args)
const startsOn = (host: string): string[] => studio.project.notes().filter((line) => line.includes(host))
const recordOn = (host: Host): string => readFileSync(join(host.kept, 'deployments/shop.json'), 'utf8')

test('a returning host never starts its old release, and runs what it has when it is alone', async () => {
  await using alpha = await up('alpha')
  await using beta = await up('beta')
  await deploy(0, edition(studio, 'one'), '--on', 'tag=web')
  await beta.stop('SIGKILL')
  await deploy(0, edition(studio, 'two'), '--on', 'tag=web', '--env', 'MOTTO=!')
  await beta.start()
  await expectEditions(studio, { alpha: 'two', beta: 'two' })
  expect(startsOn('beta')).toEqual(['one on beta', 'two on beta!'])

  await beta.stop()
  await deploy(1, edition(studio, 'three'))
  await alpha.stop()
  await beta.start()
  await expectEditions(studio, { beta: 'two' })
  await alpha.start()
  await expectEditions(studio, { alpha: 'three', beta: 'three' })
})

test('--keep follows a new count and new conditions, an excluded host, one host ahead, and --no-keep', async () => {
  await using alpha = await up('alpha')
  await using _beta = await up('beta', '--tag', 'eu')
  await using _gamma = await up('gamma', '--tag', 'eu')
  const file = edition(studio, 'one')
  expect((await deploy(2, file, '--keep', '2')).stderr).toContain('give --on too')
  await deploy(0, file, '--on', 'tag=web', '--keep', '1', '--env', 'KEY=hunter22')
  expect((await deploy(2, file, '--on', 'gamma')).stderr).toContain('does not place shop on gamma')
  expect((await deploy(0, file, '--keep', '4')).stderr).toContain('3 of the 4 hosts')
  await expectEditions(studio, { alpha: 'one', beta: 'one', gamma: 'one' })
  await deploy(0, edition(studio, 'two'), '--on', 'beta')
  await command(0, 'undeploy', 'shop', '--on', 'gamma')
  await expectEditions(studio, { alpha: 'one', beta: 'two' })
  await deploy(0, file)
  await expectEditions(studio, { alpha: 'two', beta: 'two' })
  await deploy(0, file, '--on', 'tag=eu', '--keep', 'all')
  await expectEditions(studio, { beta: 'two', gamma: 'two' })
  await deploy(0, file, '--no-keep')
  await using delta = await up('delta', '--tag', 'eu')
  await eventually('it has the plan', () => recordOn(delta).includes('rollouts'), 30_000)
  expect((await rows()).map(({ host }) => host.name)).toEqual(['beta', 'gamma'])
  await command(0, 'undeploy', 'shop')
  expect(recordOn(alpha)).not.toContain('hunter22')
})

test('a deployment that is stuck in its start holds up no other on a new host, and yields to a fix', async () => {
  await using _alpha = await up('alpha')
  const flags = ['--on', 'tag=web', '--keep', 'all', '--start-timeout', '1h']
  const stuck = `if (${HOST} === 'beta') await new Promise((go) => setTimeout(go, 1e9))`
  await deploy(0, edition(studio, 'stuck', stuck), '--name', 'a', ...flags)
  await deploy(0, edition(studio, 'one'), ...flags)
  await using _beta = await up('beta')
  const running = async () =>
    (await rows()).filter(({ actor }) => actor !== null).map(({ name, host }) => `${name} ${host.name}`)
  await expect
    .poll(running, { timeout: deadline(60_000), interval: 500 })
    .toEqual(['a alpha', 'shop alpha', 'shop beta'])
  await deploy(0, edition(studio, 'fixed'), '--name', 'a', ...flags)
  expect(await running()).toContain('a beta')
})

test('a host that cannot start the new release serves its old one, says why, and tries again', async () => {
  await using _alpha = await up('alpha')
  await using beta = await up('beta')
  await deploy(0, edition(studio, 'one'), '--on', 'tag=web', '--keep', 'all')
  await beta.stop()
  const flag = join(studio.folder, 'broken')
  const top = `if (process.getBuiltinModule('fs').existsSync(${JSON.stringify(flag)})) throw new Error('no disk')`
  await deploy(0, edition(studio, 'two', top))
  writeFileSync(flag, '')
  await beta.start()
  const listed = async (): Promise<string> => (await command(0, 'deployments')).stdout
  await expect
    .poll(listed, { timeout: deadline(60_000), interval: 500 })
    .toMatch(/beta .*running.*catching up[^]*no disk/)
  rmSync(flag)
  await expectEditions(studio, { alpha: 'two', beta: 'two' })
})

test('--keep N prefers the hosts with the fewest deployments, and a deploy names those that are away', async () => {
  // No spare may replace the host that is away before the last deploy.
  setWaitScale(1)
  await using _alpha = await up('alpha')
  await using beta = await up('beta')
  const flags = [edition(studio, 'one'), '--on', 'tag=web', '--keep', '1']
  for (const name of ['a', 'b']) await deploy(0, ...flags, '--name', name)
  expect(studio.project.notes()).toEqual(['one on alpha', 'one on beta'])
  await beta.stop()
  expect((await deploy(0, ...flags, '--name', 'b')).stderr).toMatch(/away: beta\. .*release 1/)
})

test('excluding the spare that stands in for a lost host leaves the deployment on that host', async () => {
  await using alpha = await up('alpha')
  await using _beta = await up('beta')
  await deploy(0, edition(studio, 'one'), '--on', 'tag=web', '--keep', '1')
  await alpha.stop()
  await expectEditions(studio, { beta: 'one' })
  await command(0, 'undeploy', 'shop', '--on', 'beta')
  await alpha.start()
  await expectEditions(studio, { alpha: 'one' })
})

test('a host stops its working release only once for a --stop-first release that it cannot start', async () => {
  await using _alpha = await up('alpha')
  await using beta = await up('beta')
  await deploy(0, edition(studio, 'one'), '--on', 'tag=web', '--stop-first')
  await beta.stop()
  await deploy(0, edition(studio, 'two', `if (${HOST} === 'beta') throw new Error('no disk')`), '--on', 'tag=web')
  await beta.start()
  await eventually('it has tried while it served', () => startsOn('one on beta').length === 3, 60_000)
  const starts = startsOn('beta')
  await expect(ask(await waitForActor('beta'), CATCH_UP, 'shop')).rejects.toThrow('no disk')
  expect(startsOn('beta')).toEqual(starts)
})
