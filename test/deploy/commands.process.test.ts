// The release command, `exec` and `restart` on one host. The release tier has their faults, and several hosts.
import { expect, test } from 'vitest'
import { joinMesh } from '../../index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { IMITATES_MACOS } from '../support/macos.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { freePort, Site } from './site.ts'
import { command, rows, startCommand } from './support.ts'

const directory = useRuntimeDir()
useScaledWaits()
expectNothingLeft()

// macOS can open a socket by these names, but the kernel below its imitation cannot.
const [STDIN, STDOUT] = IMITATES_MACOS ? ['-', '1'] : ['/dev/stdin', "'/dev/stdout'"]

test('a release command runs once for a release, and exec and restart use that release', async () => {
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
  const site = new Site(directory.path, await freePort())
  const migrate = ['--release-command', 'echo "with $TOKEN" && echo ran >> data/runs', '--persist', 'data']
  const top = `fs.appendFileSync(${STDOUT}, '{"up":\\ttrue}\\n')`
  const first = await command(
    0,
    'deploy',
    site.write('one', { top }),
    ...site.flags,
    ...migrate,
    '--env',
    'TOKEN=hunter2',
  )
  expect(first.stderr).toContain('alpha: with [TOKEN]')
  expect((await command(0, 'deploy', site.folder)).stderr).toContain('release command is skipped')
  const failed = await command(1, 'deploy', site.write('two'), '--release-command', 'echo no such column >&2; exit 3')
  expect(failed.stderr).toMatch(/no such column[^]*code 3/)
  expect(failed.stderr).not.toContain('give --release-command again')

  const pid = await site.get('/pid')
  expect(await site.underLoad(() => command(0, 'restart', 'site'))).toEqual(['one'])
  expect(await site.get('/pid')).not.toBe(pid)
  expect((await command(0, 'logs', 'site', '--raw')).stdout.split('\n')).toContain('{"up":\ttrue}')

  const running = startCommand('exec', 'site', '--', 'sh', '-c', `cat data/runs ${STDIN}; echo "$TOKEN" >&2; exit 7`)
  running.type('typed')
  running.endInput()
  expect((await running.waitForExit(30_000)).code).toBe(7)
  expect([running.stdout, running.stderr]).toEqual([['ran', 'typed'], ['hunter2']])
})

test('a release command runs again after a rollback, with its helpers, also without the flag', async () => {
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
  const site = new Site(directory.path, await freePort())
  const deploy = async (...args: string[]) => (await command(0, 'deploy', ...args, '--trial', '0')).stderr
  const script = 'sleep 600 >/dev/null 2>&1 & (sleep 1; echo migrated) & true'
  await deploy(site.write('one'), ...site.flags)
  // Only /proc gives the helper's name.
  const warning = process.platform === 'linux' ? 'warning.*sleep \\d+' : 'warning.*a helper'
  expect(await deploy(site.write('two'), '--release-command', script)).toMatch(
    new RegExp(`alpha: migrated[^]*${warning}`),
  )
  await deploy('site', '--rollback')
  expect(await deploy(site.folder, '--release-command', script)).toContain('alpha: migrated')
  expect(await command(0, 'exec', 'site', '--', script)).toMatchObject({
    stdout: expect.stringContaining('migrated'),
    stderr: expect.stringMatching(warning),
  })
  await deploy('site', '--rollback')
  expect(await deploy(site.folder)).toContain('alpha: migrated')
  await deploy(site.write('three'), '--no-release-command')
  expect(await deploy(site.write('four'))).not.toContain('release command')
})

test('a deploy that is repeated without its flag does not skip the release command that has failed', async () => {
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
  const site = new Site(directory.path, await freePort())
  const deploy = async (code: number, ...args: string[]) => (await command(code, 'deploy', ...args)).stderr
  await deploy(1, site.write('one'), ...site.flags, '--release-command', 'exit 3')
  expect(await rows()).toEqual([])
  expect(await deploy(1, site.folder, ...site.flags)).toContain('code 3')
  await deploy(0, site.folder, ...site.flags, '--no-release-command')

  await deploy(1, site.write('two'), '--release-command', 'exit 4')
  await command(0, 'restart', 'site', '--trial', '0')
  expect(await deploy(1, site.folder)).toContain('code 4')
  expect(await site.get()).toBe('one')
  await command(0, 'undeploy', 'site')
  await deploy(0, site.folder, ...site.flags)
})
