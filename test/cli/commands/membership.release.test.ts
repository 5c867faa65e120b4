import { hostname, userInfo } from 'node:os'
import { expect, test } from 'vitest'
import { isRunning } from '../../../node/system/platform.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { envOf, inviteBy, listen, machine } from '../support/detached-peer.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const troupe = new URL('../fixtures/troupe.ts', import.meta.url)

test('ban and unban find an offline member by name or id suffix, and bans are listed with their operator without joining', async () => {
  const [one, two] = [machine(runtime.path, 'one'), machine(runtime.path, 'two')]
  const mesh = ['--mesh', 'studio', '--json']
  expect((await one.run('up', '--mesh', 'studio', '--name', 'one', '--detach', ...listen)).code).toBe(0)
  expect((await two.run('join', await inviteBy(one))).code).toBe(0)
  expect((await two.run('up', ...mesh, '--name', 'stolen-laptop', '--detach', ...listen)).code).toBe(0)
  const members = async (): Promise<{ name: string; id: string }[]> =>
    JSON.parse((await one.run('members', ...mesh)).stdout) as { name: string; id: string }[]
  await eventually('it is a member', async () => (await members()).length === 2, 20_000)
  const { id = '' } = (await members()).find(({ name }) => name === 'stolen-laptop') ?? {}
  expect((await two.run('leave', '--mesh', 'studio')).code).toBe(0)
  await eventually('it is off', async () => (await members()).length === 1, 20_000)

  const banned = { banned: { id, name: 'stolen-laptop' } }
  expect(JSON.parse((await one.run('ban', 'stolen-laptop', ...mesh)).stdout)).toMatchObject(banned)
  const joins = async (): Promise<string> =>
    (await one.run('events', ...mesh, '--recent', '1000', '--type', 'up', 'down')).stdout
  await eventually('who has banned it is gone', async () => (await members()).length === 1, 20_000)
  const before = await joins()
  const by = { name: `${userInfo().username}@${hostname()}` }
  expect(JSON.parse((await one.run('ban', ...mesh)).stdout)).toMatchObject([{ ...banned.banned, by }])
  expect(await joins()).toBe(before)
  expect((await one.run('unban', id.slice(-8), ...mesh)).code).toBe(0)
  expect((await one.run('leave', '--mesh', 'studio')).code).toBe(0)
})

test('leave changes nothing while other programs of the mesh run here', async () => {
  const { run, home } = machine(runtime.path, 'one')
  const up = await run('up', '--mesh', 'studio', '--detach', '--json', ...listen)
  const { pid } = JSON.parse(up.stdout) as { pid: number }
  const other = await startProgram(troupe, { args: ['studio', '1', 'soloist'], env: envOf(home) })
  await other.waitForLine('soloist is ready')
  const refused = await run('leave', '--mesh', 'studio')
  expect(refused).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`soloist (process ${other.pid})`) as string,
  })
  expect(refused.stderr).not.toContain(`(process ${pid})`)
  expect(isRunning(pid, null)).toBe(true)
  other.kill('SIGTERM')
  await other.waitForExit()
  expect((await run('leave', '--mesh', 'studio')).code).toBe(0)
  expect(isRunning(pid, null)).toBe(false)
})

test('ban and unban of an unknown member exit with 4', async () => {
  const { run } = machine(runtime.path, 'one')
  expect((await run('up', '--mesh', 'studio', '--detach', ...listen)).code).toBe(0)
  for (const subcommand of ['ban', 'unban'])
    expect(await run(subcommand, 'nobody', '--mesh', 'studio')).toMatchObject({
      code: 4,
      stderr: expect.stringContaining("'nobody'") as string,
    })
  expect((await run('leave', '--mesh', 'studio')).code).toBe(0)
})
