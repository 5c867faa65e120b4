import { describe, expect, test } from 'vitest'
import { greenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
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

  test('ends the program only at the second Ctrl-C', async () => {
    using session = start('nested', 'halt')
    await session.see(/grandchild>$/)
    session.terminal.press('C-c')
    await session.see(/Ctrl-C again ends the program\ngrandchild>$/)
    session.terminal.press('C-c')
    await session.expectExit(130)
  })

  test('warns and goes on without a terminal', async () => {
    const { code, stdout, stderr } = await greenroom('run', '--debug', PROGRAM, 'stops')
    expect(stderr).toMatch(/there is no terminal[^]*breakpoint\(\) at wait .*shop.ts.* was skipped/)
    expect(stdout).toContain('waited: 2 apples\nhalted: 2')
    expect(code).toBe(0)
  })
})
