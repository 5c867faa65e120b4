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
  { callee: 'this build', caller: 'member', opening: 1 },
  { callee: '0.7.0', caller: 'member', opening: 1 },
  // A gateway waits only 10 s for a call's stream. A guest does not go ahead, and so knows that the call has not run.
  { callee: 'this build', caller: 'guest', opening: { mayHaveRun: false } },
] as const

const runtime = useRuntimeDir()

async function startOnOwnMachine(program: string | URL, ...args: string[]): Promise<Program> {
  const machine = mkdtempSync(join(runtime.path, 'machine-'))
  const env = { XDG_RUNTIME_DIR: machine, XDG_STATE_HOME: machine }
  return await startProgram(program, { args, env, fromModules: program !== PROGRAM })
}

test(
  'a caller that blocks with a full socket loses no stream, unless a gateway has yet to accept it',
  { timeout: INSTALL_MS },
  async () => {
    const programs = { 'this build': PROGRAM, '0.7.0': await releasedFixture(PROGRAM, '0.7.0') }
    await sideBySide(CASES, async ({ callee, caller, opening }) => {
      await using serving = await startOnOwnMachine(programs[callee])
      const invitation = await serving.waitForLine(new RegExp(`^${caller} `), 30_000)
      await using calling = await startOnOwnMachine(PROGRAM, ...invitation.split(' '))
      expect(await calling.waitForLine(/^outcomes /, 60_000)).toBe(
        `outcomes ${JSON.stringify({ open: 5_000, opening })}`,
      )
      await calling.waitForExit()
    })
  },
)
