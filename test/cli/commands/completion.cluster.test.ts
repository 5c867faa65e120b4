import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { completionPosition } from '../../../cli/commands/completion.ts'
import { greenroomCommand } from '../../../cli/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { eventually } from '../../support/eventually.ts'
import { greenroomWith } from '../support/greenroom.ts'
import { openTerminalOf, type Terminal } from '../support/terminal.ts'

const runtime = useRuntimeDir()

async function offered(...words: string[]): Promise<string[]> {
  const env = { XDG_CONFIG_HOME: join(runtime.path, 'config'), GREENROOM_MESH: undefined }
  const { code, stdout, stderr } = await greenroomWith(env, 'complete', '--', ...words)
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return stdout === '' ? [] : stdout.split('\n').map((line) => line.split('\t')[0]!)
}

describe('completion', () => {
  test('offers subcommands, their options, and the shells that there are scripts for', async () => {
    expect(await offered('me')).toEqual(['members'])
    expect(await offered('context', '')).toEqual(expect.arrayContaining(['list', 'use', 'add', 'remove']))
    expect(await offered('members', '--t')).toEqual(['--timeout'])
    expect(await offered('completion', '')).toEqual(['bash', 'zsh', 'fish'])
    expect(await offered('')).toEqual(expect.arrayContaining(['help', 'watch']))
    expect(await offered('')).not.toContain('complete')
    expect(await offered('help', 'me')).toEqual(['members'])
  })

  test('offers what an option or an argument can be, and names of files where one is wanted', async () => {
    expect(await offered('level', 'de')).toEqual(['debug'])
    expect(await offered('logs', '--level', 'w')).toEqual(['warn'])
    expect(await offered('logs', '--level=w')).toEqual(['warn'])
    expect(await offered('members', '--timeout', '')).toEqual([])
    expect(await offered('up', '--profile', '')).toEqual(['loopback', 'lan', 'wan'])
    expect(await offered('up', '--relay', '')).toEqual(['offer', 'use', 'auto'])
    expect(await offered('events', '--type', 'res')).toEqual(['restarting'])
    expect(await offered('events', '--type', 'up', 'res')).toEqual(['restarting'])
    expect(await offered('events', '--type', 'up', '--fol')).toEqual(['--follow'])
    expect(await offered('run', 'wor')).toEqual([':files'])
    expect(await offered('up', '--allow-spawn', '')).toEqual([':files'])
  })

  test('offers the meshes of this machine and the contexts', async () => {
    mkdirSync(join(runtime.path, `greenroom-${process.getuid?.()}`, 'studio', 'roots'), {
      recursive: true,
      mode: 0o700,
    })
    const env = { XDG_CONFIG_HOME: join(runtime.path, 'config') }
    await greenroomWith(env, 'context', 'add', 'home', 'kitchen')
    expect(await offered('members', '--mesh', '')).toEqual(['studio'])
    expect(await offered('members', '--context', 'h')).toEqual(['home'])
    expect(await offered('context', 'use', '')).toEqual(['home'])
  })

  test('is silent when there is no mesh, and whatever is typed', async () => {
    expect(await offered('call', '--mesh', 'empty', '')).toEqual([])
    expect(await offered('call', '--mesh', '../etc', 'ten')).toEqual([])
    expect(await offered('\u0001', '--', '')).toEqual([])
  })

  test('knows what a word is there for', () => {
    const program = greenroomCommand(() => async () => {})
    const place = (...words: string[]): object => completionPosition(program, words)
    expect(place('call', '-m', 'studio', 'tenor', '')).toMatchObject({
      command: 'call',
      option: undefined,
      argument: 'function',
      before: ['tenor'],
      options: new Map([['mesh', 'studio']]),
    })
    expect(place('call', '--json', '--mesh', '')).toMatchObject({ option: 'mesh', argument: undefined })
    expect(place('rtt', 'a', 'b', '')).toMatchObject({ argument: 'actor', before: ['a', 'b'] })
    expect(place('events', '--type', 'up', 'down', '')).toMatchObject({ option: 'type', argument: undefined })
    expect(place('events', '--type', 'up', '--follow', '')).toMatchObject({ option: undefined, argument: 'actor' })
    expect(place('context', 'remove', '')).toMatchObject({ command: 'context remove', argument: 'name' })
    expect(place('members', '')).toMatchObject({ argument: undefined })
  })
})

const SHELLS = {
  bash: { rc: '.bashrc', setUp: 'PS1="$ "; source ~/completion.bash' },
  zsh: {
    rc: '.zshrc',
    setUp: 'PS1="$ "; fpath=(~ $fpath); autoload -U compinit; compinit -u',
  },
  fish: { rc: 'config/fish/config.fish', setUp: "function fish_prompt; echo '$ '; end; source ~/completion.fish" },
} as const

describe.each(Object.keys(SHELLS) as (keyof typeof SHELLS)[])('the script for %s', (shell) => {
  const isThere = spawnSync(shell, ['-c', 'true']).status === 0
  let terminal: Terminal

  beforeEach(async () => {
    const { path } = runtime
    const { stdout } = await greenroomWith({}, 'completion', shell)
    // as each shell finds it: zsh loads the file when it is needed
    writeFileSync(join(path, shell === 'zsh' ? '_greenroom' : `completion.${shell}`), `${stdout}\n`)
    mkdirSync(join(path, 'bin'))
    const command = fileURLToPath(new URL('../../../cli/index.ts', import.meta.url))
    writeFileSync(join(path, 'bin', 'greenroom'), `#!/bin/sh\nexec '${process.execPath}' '${command}' "$@"\n`, {
      mode: 0o700,
    })
    mkdirSync(join(path, 'config', 'fish'), { recursive: true })
    writeFileSync(join(path, SHELLS[shell].rc), `${SHELLS[shell].setUp}\n`)
    writeFileSync(join(path, 'worker.ts'), '')
    if (!isThere) return
    const env = `HOME='${path}' XDG_CONFIG_HOME='${path}/config' PATH='${path}/bin':"$PATH"`
    terminal = openTerminalOf(path, 100, 24, `cd '${path}'; env ${env} ${shell} -i`)
    await eventually('there is a prompt', () => terminal.screen().some((line) => line.startsWith('$')))
  })
  afterEach(() => {
    if (isThere) terminal[Symbol.dispose]()
  })

  /** What stands on the line after the Tab key; typed anew when the command has taken longer than a shell is kept waiting. */
  async function completed(typed: string, expected: string): Promise<void> {
    await eventually(
      `'${typed}' becomes '${expected}'`,
      async () => {
        terminal.press('C-e', 'C-u')
        terminal.press('-l', typed)
        terminal.press('Tab')
        const isComplete = (): boolean => terminal.screen().some((line) => line.trimEnd() === `$ ${expected}`)
        for (let i = 0; i < 100 && !isComplete(); i++) await delay(20)
        return isComplete()
      },
      20_000,
    )
  }

  test.skipIf(!isThere)(`completes what is typed in ${shell}${isThere ? '' : ', which is not installed'}`, async () => {
    await greenroomWith({ XDG_CONFIG_HOME: join(runtime.path, 'config') }, 'context', 'add', 'home', 'kitchen')
    await completed('greenroom mem', 'greenroom members')
    await completed('greenroom members --ti', 'greenroom members --timeout')
    await completed('greenroom members --context h', 'greenroom members --context home')
    await completed('greenroom members --context=h', 'greenroom members --context=home')
    await completed('greenroom run wor', 'greenroom run worker.ts')
  })

  test.skipIf(!isThere)('neither runs nor writes what stands on the line', async () => {
    writeFileSync(join(runtime.path, 'kept'), 'precious')
    await completed('greenroom members $(touch ran) > kept --ti', 'greenroom members $(touch ran) > kept --timeout')
    expect(readFileSync(join(runtime.path, 'kept'), 'utf8')).toBe('precious')
    expect(existsSync(join(runtime.path, 'ran'))).toBe(false)
  })
})
