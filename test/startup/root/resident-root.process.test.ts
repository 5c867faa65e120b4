import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { residentRootOf } from '../../../admin.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { macosVariables } from '../../support/macos.ts'
import { startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const command = fileURLToPath(new URL('../../../cli/index.ts', import.meta.url))

test('exactly one of several simultaneous `greenroom up` commands becomes the resident root', async () => {
  const programs = await Promise.all(
    ['one', 'two', 'three'].map(
      async (name) => await startProgram(command, { args: ['up', '--mesh', 'studio', '--port', '0', '--name', name] }),
    ),
  )
  const said = await Promise.all(
    programs.map(async (one) => await one.waitForLine(/is up in|is the resident root of/, 20_000)),
  )
  const up = programs.filter((_, i) => said[i]!.includes('is up in'))
  expect(up).toHaveLength(1)
  const [peer] = up
  expect((await residentRootOf('studio')).pid).toBe(peer!.pid)
  for (const other of programs.filter((one) => one !== peer)) expect((await other.waitForExit()).code).toBe(1)
  // those that were refused have not taken its mark away
  expect((await residentRootOf('studio')).pid).toBe(peer!.pid)
  peer!.kill('SIGTERM')
  expect((await peer!.waitForExit()).code).toBe(143)
  expect((await residentRootOf('studio')).pid).toBeUndefined()
})

test('without /proc, `greenroom leave` stops a resident root whose descendant is a root too', async () => {
  const env = macosVariables()
  const resident = await startProgram(new URL('fixtures/nested-roots.ts', import.meta.url), { env })
  await resident.waitForLine('serving', 20_000)
  const leave = await startProgram(command, { args: ['leave', '--mesh', 'studio'], env })
  const { code } = await leave.waitForExit(20_000)
  expect({ code, stderr: leave.stderr }).toEqual({ code: 0, stderr: QUIET })
  expect((await resident.waitForExit()).code).toBe(143)
})
