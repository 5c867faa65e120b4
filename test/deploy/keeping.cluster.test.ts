import { expect, test, vi } from 'vitest'
import { deadline } from '../support/headroom.ts'
import { crashing, edition, expectEditions, HOST } from './keeping.ts'
import { Host, useStudio } from './studio.ts'
import { command } from './support.ts'

const studio = useStudio()
vi.setConfig({ testTimeout: deadline(180_000) })

const up = async (name: string): Promise<Host> => await new Host(studio, name, ['--tag', 'web']).start()

test('an empty host gets a deployment from its peer, a bad release stops at the first host, and an undeploy lasts', async () => {
  await using _alpha = await up('alpha')
  await command(0, 'deploy', edition(studio, 'one'), '--on', 'tag=web', '--keep', 'all', '--env', 'MOTTO=!')
  await using beta = await up('beta')
  await expectEditions(studio, { alpha: 'one', beta: 'one' })

  const failed = await command(1, 'deploy', edition(studio, 'two', crashing()), '--revert', '--trial', '1m')
  expect(failed.stderr).toContain('no database')
  expect(failed.stdout).toMatch(/alpha +(\w{12}) +running .*\n.*beta +\1 +running/)

  await beta.stop()
  await command(0, 'undeploy', 'shop')
  await beta.start()
  await expect
    .poll(async () => (await command(0, 'deployments')).stderr, { timeout: deadline(30_000), interval: 300 })
    .toContain('nothing is deployed')
  expect(studio.project.notes().filter((line) => line.includes('beta'))).toEqual(['one on beta!'])
})

test('with --keep 1, a spare that can start replaces a lost host, and drains when that returns', async () => {
  await using alpha = await up('alpha')
  await using _beta = await up('beta')
  await using _gamma = await up('gamma')
  const file = edition(studio, 'one', `if (${HOST} === 'beta') throw new Error('no disk')`)
  await command(0, 'deploy', file, '--on', 'tag=web', '--keep', '1')
  await alpha.stop('SIGKILL')
  await expectEditions(studio, { gamma: 'one' })
  await alpha.start()
  await expectEditions(studio, { alpha: 'one' })
})
