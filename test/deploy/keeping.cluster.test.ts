import { expect, test } from 'vitest'
import { crashing, edition, expectEditions } from './keeping.ts'
import { Host, useStudio } from './studio.ts'
import { command } from './support.ts'

const studio = useStudio()

test('an empty host gets a deployment from its peer, a bad release stops at the first host, and an undeploy lasts', async () => {
  await using _alpha = await new Host(studio, 'alpha', ['--tag', 'web']).start()
  await command(0, 'deploy', edition(studio, 'one'), '--on', 'tag=web', '--keep', 'all', '--env', 'MOTTO=!')
  await using beta = await new Host(studio, 'beta', ['--tag', 'web']).start()
  await expectEditions(studio, { alpha: 'one', beta: 'one' })

  const failed = await command(1, 'deploy', edition(studio, 'two', crashing()), '--revert', '--trial', '1m')
  expect(failed.stderr).toContain('no database')
  expect(failed.stdout).toMatch(/alpha +(\w{12}) +running .*\n.*beta +\1 +running/)

  await beta.stop()
  await command(0, 'undeploy', 'shop')
  await beta.start()
  await expect
    .poll(async () => (await command(0, 'deployments')).stderr, { timeout: 30_000 })
    .toContain('nothing is deployed')
  expect(studio.project.notes().filter((line) => line.includes('beta'))).toEqual(['one on beta!'])
}, 180_000)
