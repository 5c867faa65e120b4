import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { startProgram } from '../support/program.ts'

const setup = new URL('../../scripts/setup.mjs', import.meta.url)
const program = fileURLToPath(new URL('fixtures/says-bundled.ts', import.meta.url))

test.each([
  { flags: ['--bundled'], env: {}, from: 'bundle' },
  { flags: ['--bundled'], env: { GREENROOM_BOOT: 'modules' }, from: 'sources' },
  { flags: [], env: {}, from: 'sources' },
])('the set-up with $flags and $env runs a program from the $from', async ({ flags, env, from }) => {
  await using running = await startProgram(setup, { args: [...flags, program, '--web'], env, fromModules: true })
  expect(await running.waitForExit(30_000)).toEqual({ code: 0, signal: null })
  expect(running.stdout).toEqual([`${from} --web`])
})
