import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { sideBySide } from '../../support/side-by-side.ts'

const PROGRAM = new URL('../fixtures/blocked-caller.ts', import.meta.url)

const runtime = useRuntimeDir()

async function startOnOwnMachine(...args: string[]): Promise<Program> {
  const machine = mkdtempSync(join(runtime.path, 'machine-'))
  const env = { XDG_RUNTIME_DIR: machine, XDG_STATE_HOME: machine }
  return await startProgram(PROGRAM, { args, env })
}

test('a caller that blocks with a full socket loses no stream', { timeout: deadline(90_000) }, async () => {
  await sideBySide(['member', 'guest'], async (caller) => {
    await using serving = await startOnOwnMachine()
    const invitation = await serving.waitForLine(new RegExp(`^${caller} `), 30_000)
    await using calling = await startOnOwnMachine(...invitation.split(' '))
    expect(await calling.waitForLine(/^outcomes /, 60_000)).toBe('outcomes {"open":5000,"opening":1}')
    await calling.waitForExit()
  })
})
