import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'

expectNothingLeft()

const program = new URL('../../nursery/fixtures/embedding-program.ts', import.meta.url)

test.each([
  ['joinMesh changes nothing global', 'joinMesh', undefined, { changed: [], collects: false, polls: false }],
  ['joinMesh tunes the process when asked', 'joinMesh', 'on', { changed: [], collects: true, polls: true }],
  ['run tunes the process', 'run', undefined, { changed: ['listeners'], collects: true, polls: true }],
  ['run can be told not to', 'run', 'off', { changed: ['listeners'], collects: false, polls: false }],
])('%s', async (_, entry, setting, expected) => {
  const env = { GREENROOM_BUSY_POLL: setting, GREENROOM_EARLY_GC: setting }
  await using running = await startProgram(program, { args: [entry], env, fromModules: true })
  expect(await running.waitForExit(20_000)).toEqual({ code: 0, signal: null })
  expect(JSON.parse(running.stdout[0]!)).toEqual(expected)
})

test('leaving cancels what a block has left behind, and that does not end the process', async () => {
  await using running = await startProgram(new URL('fixtures/left-behind.ts', import.meta.url))
  expect(await running.waitForExit(20_000)).toEqual({ code: 0, signal: null })
  expect(running.stdout).toEqual(['left, with 0 listeners'])
})
