import { readdirSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { makeRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroom } from '../support/greenroom.ts'
import { openTerminal } from '../support/terminal.ts'
import { expectGivenBack, shows } from '../support/watched.ts'

describe('greenroom watch', () => {
  test("--demo shows the demo's shop without a mesh, and leaves nothing", async () => {
    using runtime = makeRuntimeDir()
    using terminal = openTerminal(runtime.path, 80, 40, ['watch', '--demo'], { TMPDIR: runtime.path })
    const cast = ['lyric', 'odeon', 'rex', 'roxy', 'demo:catalogue', 'demo:checkout']
    await shows(terminal, 'the shop is open', (text) => cast.every((name) => text.includes(name)))
    const callsOf = (text: string): number => Number(/(\S+) calls\/s/.exec(text)?.[1])
    const first = await shows(terminal, 'calls are counted', (text) => callsOf(text) > 0)
    await shows(terminal, 'numbers move', (text) => callsOf(text) !== callsOf(first))
    await shows(terminal, 'an arbiter is elected', (text) => /arbiter \w+, term \d+/.test(text))
    // Ctrl-Z would stop the process and leave the shell on the alternate screen.
    terminal.press('C-z', 'q')
    await expectGivenBack(terminal, 0)
    expect(readdirSync(runtime.path).filter((name) => name.startsWith('greenroom-demo-'))).toEqual([])
  })

  test('says what to use instead where there is no terminal', async () => {
    const { code, stderr, stdout } = await greenroom('watch', '--demo')
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' })
    expect(stderr).toContain('greenroom top --follow')
    expect(stderr).toContain('greenroom events --follow')
  })

  test('says what to use instead in a terminal that cannot move its cursor', async () => {
    using runtime = makeRuntimeDir()
    using terminal = openTerminal(runtime.path, 80, 24, ['watch', '--demo'], { TERM: 'dumb' })
    const screen = await expectGivenBack(terminal, 2)
    expect(screen.replaceAll('\n', '')).toMatch(/TERM=dumb.*greenroom top --follow/)
  })
})
