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

  test('stops failed calls one at a time, to retry, answer or throw', async () => {
    using session = start('failures')
    const first = await session.see(/miner>$/)
    expect(first).toMatch(/── miner .*RangeError: no price for gold/)
    expect(first).toMatch(/> \d+ +if \(!\(order.item in table\)\) throw/)
    expect(first).toContain("order = { item: 'gold', total: [Getter] }")
    expect(first).toMatch(
      /price +\S+shop.ts:\d+ +miner on .*\n +dig +\S+shop.ts:\d+ +digger on .*\n.*failures +\S+program.ts:\d+ +director on/,
    )
    expect(first).toContain('not held: leases')
    expect(session.terminal.painted()).toContain('\u001b[35mthrow')
    await session.type('table.gold = 50')
    let shown = await session.type('retry')
    expect(shown).toContain('dug: 50')

    for (let turn = 0; turn < 2; turn++) {
      const [, item] = /no price for (\w+) ──/.exec(shown)!
      expect(shown.match(/^── /gm)).toHaveLength(1)
      expect(await session.type('item')).toMatch(new RegExp(`^ item\\n'${item}'\\n\\w+>$`))
      shown = await session.type('answer item.toUpperCase()')
    }
    expect(shown).toContain('both: RUBY,OPAL')

    expect(await session.type('answer () => 1')).toContain('the answer')
    expect(await session.type('answer nothing')).toContain('ReferenceError')
    expect(await session.type('next')).toContain("'next' works only after")
    expect(await session.type('up')).toContain("items = [ 'tea', 'jade' ]")
    shown = await session.type('answer await Promise.resolve(7)')
    expect(shown).toContain('stream: 3,7')
    expect(shown).toContain("$args = [ '/no/such/file' ]")
    await session.type('throw', /loaded: .*ENOENT/)
    await session.expectExit(0)
  })

  test.each(['process', 'thread'])(
    'stops one task at breakpoint(), and steps after debugger, in a %s',
    async (method) => {
      using session = start('stops', method)
      expect(await session.see(/miner>$/)).toContain('basket = { apples: 2 }')
      expect((await greenroom('call', 'miner', 'shop#price', '"tea"')).stdout).toBe('3')
      expect(await session.type('await sleep(1), basket.apples += 3')).toContain('\n5\n')
      await session.type("Promise.reject(new Error('harmless'))")
      session.terminal.press('bask', 'Tab')
      await session.see(/miner> basket$/)
      for (const name of ['miner', 'director']) await greenroom('call', name, 'shop#say', `"${name} runs"`)
      await session.see(/\nminer runs\ndirector runs\nminer> basket$/)
      session.terminal.press('.app', 'Tab')
      await session.see(/miner> basket.apples$/)
      expect(await session.type(' * 2')).toContain('\n10\n')

      const paused = await session.type('c')
      expect(paused).toMatch(/waited: 5 apples[^]*> \d+ +debugger[^]*director on[^]*claims and arbiter role expire/)
      session.terminal.press('Up', 'Up')
      await session.see(/miner> basket.apples \* 2$/)
      session.terminal.press('C-u')
      await session.see(/miner>$/)
      expect(await session.type('await 1')).toContain('promises cannot settle')
      await session.type('count = 21')
      expect(await session.type('next')).toMatch(/> \d+ +count = double/)
      expect(await session.type('step')).toContain('value = 21')
      expect(await session.type('up')).toContain('count = 21')
      expect(await session.type('down')).toContain('→ double')
      expect(await session.type('out')).toContain('→ halt')
      await session.type('sticky', /^── miner[^]*function price[^]*function spin[^]*miner>$/)
      await session.type('c', /halted: 42/)
      await session.expectExit(0)
    },
  )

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
    await host.waitForLine('starts actors for others', 20_000)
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

  test('ends the program only at the second Ctrl-C', async () => {
    using session = start('nested', 'halt')
    await session.see(/grandchild>$/)
    session.terminal.press('C-c')
    await session.see(/Ctrl-C again ends the program\ngrandchild>$/)
    session.terminal.press('C-c')
    await session.expectExit(130)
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

  test('warns and goes on without a terminal', async () => {
    const { code, stdout, stderr } = await greenroom('run', '--debug', PROGRAM, 'stops')
    expect(stderr).toMatch(/there is no terminal[^]*breakpoint\(\) at wait .*shop.ts.* was skipped/)
    expect(stdout).toContain('waited: 2 apples\nhalted: 2')
    expect(code).toBe(0)
  })
})
