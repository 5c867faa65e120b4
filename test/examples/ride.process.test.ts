import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { commandsOf, readPage } from '../package/support/reader.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { type Program, startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { LIMIT, root } from './support/play.ts'

const SHOWN = commandsOf(readPage('docs/guides/workflows.md'))[0]!.shown.trim().split('\n')

expectNothingLeft()

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-ride-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

async function startRide(cwd: string): Promise<Program> {
  return await startProgram(join(root, 'examples/guides/ride.ts'), { cwd, env: { FORCE_COLOR: undefined } })
}

test('the ride prints what the workflows guide shows', async () => {
  await using program = await startRide(newFolder())
  expect(await program.waitForExit(LIMIT)).toEqual({ code: 0, signal: null })
  expect(program.stderr).toEqual(QUIET)
  // The two offers run side by side.
  expect(program.stdout.slice(0, 2).toSorted()).toEqual(SHOWN.slice(0, 2).toSorted())
  expect(program.stdout.slice(2)).toEqual(SHOWN.slice(2))
})

test('the ride still withdraws its offer after a kill', async () => {
  const folder = newFolder()
  await using killed = await startRide(folder)
  await killed.waitForLine(SHOWN[1]!)
  killed.kill('SIGKILL')
  await killed.waitForExit(LIMIT)

  await using again = await startRide(folder)
  expect(await again.waitForExit(LIMIT)).toEqual({ code: 0, signal: null })
  expect(again.stdout.slice(-2)).toEqual(SHOWN.slice(2))
})
