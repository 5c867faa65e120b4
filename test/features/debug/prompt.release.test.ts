import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { greenroom, startGreenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { readAll } from '../history/support.ts'
import { GREENROOM, PROGRAM, Session } from './support/session.ts'

describe('greenroom run --debug', { timeout: deadline(60_000) }, () => {
  const directory = useRuntimeDir()
  expectNothingLeft()
  const start = (...args: string[]): Session =>
    new Session(directory.path, [...GREENROOM, 'run', '--debug', PROGRAM, ...args])

  test("names no caller's file or line when stacks is 'none'", async () => {
    using session = start('failures', 'no-stacks')
    const shown = await session.see(/miner>$/)
    expect(shown).toMatch(/director on/)
    expect(shown).not.toMatch(/:\d+ +(digger|director) on/)
    await session.type('quit', /exit code/)
  })

  test('evaluates in a frame whose variables are named like globals', async () => {
    using session = start('shadowed')
    await session.see(/director>$/)
    for (const next of [/paused[^]*director>$/, /sum: 6/]) {
      expect(await session.type('locals')).toContain('Promise = 2')
      expect(await session.type('globalThis + Promise')).toContain('\n3\n')
      session.terminal.press('structuredCl', 'Tab')
      await session.see(/director> structuredClone$/)
      await session.type('.name')
      await session.type('c', next)
    }
    await session.expectExit(0)
  })

  test("records expressions at the root's own prompt under the root's name", async () => {
    using session = start('shadowed', 'history')
    await session.see(/director>$/)
    await session.type('6 * 7')
    await session.type('quit', /exit code/)
    const { entries } = await readAll({ mesh: 'default', types: ['act'] })
    expect(entries).toMatchObject([
      { what: 'prompt', by: { name: 'director' } },
      { what: 'evaluate 6 * 7', by: entries[0]!.by },
    ])
  })

  test('holds deadlines for longer than a lease, and lets them run on afterwards', async () => {
    // The deadlines run until three debuggers have told the caller of their stops.
    const timeoutMs = deadline(3_000)
    using session = start('deadlines', String(timeoutMs))
    expect(await session.see(/\w+>$/)).toMatch(/held: .*deadline in director \([\d.]+ s left\)/)
    const outlasted = delay(10_000 + timeoutMs)
    for (let turn = 0; turn < 3; turn++) {
      expect(await session.type('for (;;) {}')).toMatch(/timed out|terminated/)
      expect(await session.type('skip')).toContain('1 of 4 waiting')
    }
    await outlasted
    for (let turn = 0; turn < 3; turn++) await session.type('c')
    expect(await session.type('c', /outcomes.*\n/)).toContain('outcomes: 2 apples,DeadlineExceeded,2,DeadlineExceeded')
    await session.expectExit(0)
  })

  test.each([
    ['wait', /cancelled by .*SIGTERM/],
    ['halt', /paused/],
  ])('sends no signal to a grandchild in %s() while the program is cancelled', async (name, notice) => {
    using session = start('nested', name)
    await session.see(/grandchild>$/)
    process.kill(session.pidOf('director'), 'SIGTERM')
    await session.see(notice)
    // Longer than every grace period on the way down.
    await delay(3_000)
    expect(session.text).not.toContain('nested:')
    expect(await session.type('thenMs + 17')).toContain('\n17\n')
    await session.type('c', /exit code/)
    await session.expectExit(143)
    expect(session.text).not.toMatch(/has not ended within|cut off|SIGKILL/)
  })

  test('debugs placed actors without --allow-debug if their host has the same user and machine', async () => {
    const host = await startGreenroom('up', '--name', 'berlin', '--listen', '127.0.0.1:0', '--allow-spawn')
    await host.waitForLine('starts actors for other members', 20_000)
    using session = start('hosted')
    expect(await session.see(/grandchild>$/)).toContain('basket = { apples: 2 }')
    process.kill(session.pidOf('director'), 'SIGTERM')
    await session.type('c', /exit code/)
    host.kill('SIGTERM')
    await host.waitForExit()
  })

  test('lets the program run on without the debugger after quit', async () => {
    using session = start('twice')
    await session.see(/first>$/)
    expect(await session.type('quit', /exit code/)).toMatch(/first: 2\npid of second \d+\nsecond: 2/)
    await session.expectExit(0)
  })

  test.each([
    ['miner', 1],
    ['director', 137],
  ])('leaves nothing behind when %s is killed during a pause', async (name, code) => {
    using session = start('stops')
    await session.see(/miner>$/)
    await session.type('c')
    const pids = [session.pidOf('director'), session.pidOf('miner')]
    process.kill(session.pidOf(name), 'SIGKILL')
    await session.expectExit(code)
    await eventually('all have exited', () => !pids.some(isAlive))
    // This also removes the entry of a killed root.
    expect((await greenroom('actors')).code).toBe(3)
  })
})
