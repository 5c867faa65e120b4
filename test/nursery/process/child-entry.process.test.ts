import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'

expectNothingLeft()

const program = new URL('../fixtures/entry-program.ts', import.meta.url)

test.each([
  { which: 'loads the library module by module', fromModules: true },
  { which: 'loads it from the bundle itself', fromModules: false },
])(
  'children of a program that $which, and their children, have one copy of it, the bundle',
  async ({ fromModules }) => {
    await using running = await startProgram(program, { fromModules })
    expect(await running.waitForExit(20_000)).toEqual({ code: 0, signal: null })
    expect(running.stdout).toEqual([
      `${fileURLToPath(program)} root true`,
      expect.stringMatching(/boot\.mjs level-1 true$/),
      expect.stringMatching(/boot\.mjs level-0 true$/),
    ])
  },
)

test('GREENROOM_BOOT=modules boots children from the modules one by one', async () => {
  await using running = await startProgram(program, { fromModules: true, env: { GREENROOM_BOOT: 'modules' } })
  expect(await running.waitForExit(20_000)).toEqual({ code: 0, signal: null })
  expect(running.stdout.slice(1)).toEqual([
    expect.stringMatching(/child\/child\.ts level-1 true$/),
    expect.stringMatching(/child\/child\.ts level-0 true$/),
  ])
})
