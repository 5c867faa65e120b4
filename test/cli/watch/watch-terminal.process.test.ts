import { describe, expect, test } from 'vitest'
import { makeRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroom } from '../support/greenroom.ts'
import { openTerminal } from '../support/terminal.ts'
import { expectGivenBack, shows } from '../support/watched.ts'

describe('greenroom watch', () => {
  test('has a demo that needs no mesh', async () => {
    using runtime = makeRuntimeDir()
    using terminal = openTerminal(runtime.path, 80, 24, ['watch', '--demo'])
    const cast = ['globe', 'rose', 'swan', 'hamlet', 'juliet', 'puck']
    const screen = await shows(terminal, 'the cast plays', (text) => cast.every((name) => text.includes(name)))
    const callsOf = (text: string): number => Number(/(\S+) calls\/s/.exec(text)?.[1])
    const first = await shows(terminal, 'calls are counted', (text) => callsOf(text) > 0)
    await shows(terminal, 'numbers move', (text) => callsOf(text) !== callsOf(first))
    expect(screen).toMatch(/arbiter \w+, term \d+/)
    // Ctrl-Z would stop the process and leave the shell on the alternate screen.
    terminal.press('C-z', 'q')
    await expectGivenBack(terminal, 0)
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
