import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { eventually } from '../../support/eventually.ts'
import { greenroom, greenroomWith } from '../support/greenroom.ts'
import { openTerminalOf, type Terminal } from '../support/terminal.ts'

const runtime = useRuntimeDir()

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
    const { stdout } = await greenroom('completion', shell)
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

  test.skipIf(!isThere)('does not evaluate substitutions or redirections on the command line', async () => {
    writeFileSync(join(runtime.path, 'kept'), 'precious')
    await completed('greenroom members $(touch ran) > kept --ti', 'greenroom members $(touch ran) > kept --timeout')
    expect(readFileSync(join(runtime.path, 'kept'), 'utf8')).toBe('precious')
    expect(existsSync(join(runtime.path, 'ran'))).toBe(false)
  })
})
