import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { isRunning } from '../../../node/system/platform.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { ID, inviteBy, listen, machine } from '../support/detached-peer.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

test('up, invite, join, members and leave make a mesh of two machines, and leave nothing behind', async () => {
  const [one, two] = [machine(runtime.path, 'one'), machine(runtime.path, 'two')]
  const up = await one.run('up', '--mesh', 'studio', '--name', 'one', '--detach', ...listen)
  expect(up).toMatchObject({ code: 0, stderr: QUIET })
  expect(up.stdout).toMatch(/^one is up in mesh 'studio', process \d+, and listens on:\n {2}\/ip4\/127/)
  expect(up.stdout).toContain("'greenroom leave --mesh studio' also deletes")
  const pid = Number(/process (\d+)/.exec(up.stdout)?.[1])
  expect(isRunning(pid, null)).toBe(true)
  expect(await one.run('up', '--mesh', 'studio')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`${pid}`) as string,
  })

  const said = await one.run('invite', '--mesh', 'studio', '--json', '--address', `/ip4/127.0.0.1/tcp/1/p2p/${ID}`)
  expect(JSON.parse(said.stdout)).toEqual({
    mesh: 'studio',
    expires: expect.any(Number) as number,
    invitation: expect.stringMatching(/^greenroom:/) as string,
  })
  const invitation = await inviteBy(one, '--uses', '1', '--expires', '1h')
  const joined = await two.run('context', 'add', 'work', invitation, '--json')
  expect(joined).toMatchObject({ code: 0, stderr: QUIET })
  expect(JSON.parse(joined.stdout)).toEqual({ name: 'work', mesh: 'studio', current: true })
  const second = await two.run('up', '--name', 'two', '--detach', '--json', '--metrics', ':0', ...listen)
  expect(second).toMatchObject({ code: 0, stderr: QUIET })
  expect(JSON.parse(second.stdout)).toMatchObject({
    name: 'two',
    mesh: 'studio',
    pid: expect.any(Number) as number,
  })
  const scraped = await (await fetch((JSON.parse(second.stdout) as { metrics: string }).metrics)).text()
  expect(scraped).toMatch(/^greenroom_uptime\{actor="two",actor_id="\w{8}"\} [\d.]+$/m)
  expect(scraped).toMatch(/^libp2p_\w+/m)
  await eventually(
    'both see both',
    async () => {
      for (const { run } of [one, two]) {
        const { stdout } = await run('members', '--mesh', 'studio', '--json')
        const members = JSON.parse(stdout) as { name: string; arbiter: boolean }[]
        if (
          members
            .map(({ name }) => name)
            .sort()
            .join() !== 'one,two'
        )
          return false
        if (members.filter(({ arbiter }) => arbiter).length !== 1) return false
      }
      return true
    },
    20_000,
  )
  expect((await one.run('members', '--mesh', 'studio')).stdout).toMatch(/^\* (one|two) /m)
  const bench = await one.run('bench', 'one', 'two', '--mesh', 'studio', '--for', '100ms', '--json')
  expect(bench).toMatchObject({ code: 0, stderr: QUIET })
  const numbers = JSON.parse(bench.stdout) as Record<'callsPerS' | 'itemsPerS' | 'streamBytesPerS', number>
  expect(numbers).toMatchObject({ from: { name: 'one' }, to: { name: 'two' }, forMs: 100 })
  for (const rate of [numbers.callsPerS, numbers.itemsPerS, numbers.streamBytesPerS]) expect(rate).toBeGreaterThan(0)

  const late = machine(runtime.path, 'late')
  expect(await late.run('join', invitation)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('used already') as string,
  })
  for (const { run, path } of [two, one]) {
    expect(await run('leave', '--mesh', 'studio')).toMatchObject({ code: 0, stderr: QUIET })
    expect(existsSync(join(path, 'studio'))).toBe(false)
  }
  expect(isRunning(pid, null)).toBe(false)
  expect((await one.run('leave', '--mesh', 'studio')).code).toBe(1)
})
