// A replaced secret stays replaced.
import { expect, test } from 'vitest'
import { deadline } from '../support/headroom.ts'
import { edition, expectEditions } from './keeping.ts'
import { Host, useStudio } from './studio.ts'
import { command } from './support.ts'

const studio = useStudio()
const lastOn = (host: string): string | undefined =>
  studio.project.notes().findLast((line) => line.includes(` on ${host}`))

test('a deploy that sees only a stale host spreads its code, and not the old value', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  await using beta = await new Host(studio, 'beta', []).start()
  await command(0, 'deploy', edition(studio, 'one'), '--on', 'alpha', 'beta', '--env', 'MOTTO= leaked')
  await beta.stop()
  await command(1, 'deploy', edition(studio, 'one'), '--env', 'MOTTO= fresh')
  await alpha.stop()
  await beta.start()
  await command(1, 'deploy', edition(studio, 'two'))

  await alpha.start()
  await expectEditions(studio, { alpha: 'two', beta: 'two' })
  await expect.poll(() => lastOn('beta'), { timeout: deadline(60_000) }).toBe('two on beta fresh')
  const ofAlpha = studio.project.notes().filter((line) => line.includes(' on alpha'))
  expect(ofAlpha).toEqual(['one on alpha leaked', 'one on alpha fresh', 'two on alpha fresh'])
})

test('a rollback names the variables that it changes, and must be told to keep or to restore them', async () => {
  await using _alpha = await new Host(studio, 'alpha', []).start()
  await command(0, 'deploy', edition(studio, 'one'), '--on', 'alpha', '--env', 'MOTTO= leaked', '--env', 'SAME=1')
  await command(0, 'deploy', edition(studio, 'two'), '--env', 'MOTTO= fresh', '--env', 'ADDED=1')
  const { stdout, stderr } = await command(0, 'deploy', 'shop', '--rollback', '--dry-run', '--json')
  expect(JSON.parse(stdout)).toMatchObject({ changedVariables: ['ADDED', 'MOTTO'] })
  expect(stderr).toContain('--keep-env')
  expect(stdout + stderr).not.toMatch(/leaked|fresh/)

  expect((await command(1, 'deploy', 'shop', '--rollback')).stderr).toMatch(/ADDED, MOTTO.*--keep-env.*--restore-env/)
  expect(lastOn('alpha')).toBe('two on alpha fresh')

  for (let round = 0; round < 2; round++) await command(0, 'deploy', 'shop', '--rollback', '--keep-env')
  expect(studio.project.notes().slice(2)).toEqual(['one on alpha fresh'])
  await command(1, 'deploy', 'shop', '--rollback', '--to', '1')
  await command(0, 'deploy', 'shop', '--rollback', '--to', '1', '--restore-env')
  expect(lastOn('alpha')).toBe('one on alpha leaked')
})
