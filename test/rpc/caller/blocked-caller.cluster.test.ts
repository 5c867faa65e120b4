import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { INSTALL_MS } from '../../support/installed.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { releasedFixture } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { sideBySide } from '../../support/side-by-side.ts'

const PROGRAM = new URL('../fixtures/blocked-caller.ts', import.meta.url)
const CASES = [
  { callee: 'this build', caller: 'member' },
  { callee: '0.7.0', caller: 'member' },
  { callee: 'this build', caller: 'guest' },
] as const

const runtime = useRuntimeDir()

async function startOnOwnMachine(program: string | URL, ...args: string[]): Promise<Program> {
  const machine = mkdtempSync(join(runtime.path, 'machine-'))
  const env = { XDG_RUNTIME_DIR: machine, XDG_STATE_HOME: machine }
  return await startProgram(program, { args, env, fromModules: program !== PROGRAM })
}

test('a caller that blocks with a full socket loses no stream', { timeout: INSTALL_MS }, async () => {
  const programs = { 'this build': PROGRAM, '0.7.0': await releasedFixture(PROGRAM, '0.7.0') }
  await sideBySide(CASES, async ({ callee, caller }) => {
    await using serving = await startOnOwnMachine(programs[callee])
    const invitation = await serving.waitForLine(new RegExp(`^${caller} `), 30_000)
    await using calling = await startOnOwnMachine(PROGRAM, ...invitation.split(' '))
    expect(await calling.waitForLine(/^outcomes /, 60_000)).toBe('outcomes {"open":5000,"opening":1}')
    await calling.waitForExit()
  })
})
