import { cpSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import { BUNDLE_VARIABLE, findBootFile } from '../../../nursery/process/child-entry.ts'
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

test('a checkout takes the bundle that a variable names, but only from its own cache', async () => {
  const own = dirname((await findBootFile())!)
  const isTaken = async (folder: string): Promise<boolean> => {
    vi.stubEnv(BUNDLE_VARIABLE, folder)
    return (await findBootFile()) === join(folder, 'boot.mjs')
  }
  const [inside, outside] = [`${own}-${process.pid}`, `${dirname(own)}-${process.pid}`]
  expect(await isTaken(inside)).toBe(false)
  for (const copy of [inside, outside]) {
    onTestFinished(() => rmSync(copy, { recursive: true }))
    cpSync(own, copy, { recursive: true })
  }
  expect(await isTaken(inside)).toBe(true)
  expect(await isTaken(outside)).toBe(false)
})
