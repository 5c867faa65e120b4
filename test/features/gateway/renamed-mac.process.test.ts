import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { macosVariables } from '../../support/macos.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

test('a Mac finds its running gateway after its name has changed', async () => {
  const fixture = new URL('fixtures/renamed-mac.ts', import.meta.url)
  const mac = await startProgram(fixture, { env: macosVariables(), fromModules: true })
  await mac.waitForLine('invited', 20_000)
  expect((await mac.waitForExit()).code).toBe(0)
})
