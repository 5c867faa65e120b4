import { join } from 'node:path'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroom, greenroomProcess, startGreenroom } from '../support/greenroom.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const programOf = (name: string): string => join(import.meta.dirname, `fixtures/run/${name}.ts`)

test('greenroom run starts a program in the mesh, passes its arguments and returns its exit code', async () => {
  const file = programOf('soloist')
  expect(await greenroomProcess('run', '--mesh', 'stage', file, '--loud', 'twice')).toEqual({
    code: 7,
    stdout: 'stage soloist --loud twice',
    stderr: QUIET,
  })
})

test("greenroom run loads the program's library from the command's bundle", async () => {
  const file = programOf('print-library')
  const { stdout } = await greenroomProcess('run', file)
  expect(stdout).toMatch(/\/index\.mjs$/)
})

test("arguments after the file reach the program unchanged, as in the help's example", async () => {
  const file = programOf('print-arguments')
  const { stdout: help } = await greenroom('help', 'run')
  const [, example = ''] = /^ *greenroom (run --mesh .*)$/m.exec(help) ?? []
  const given = example.split(' ').map((word) => (word === 'worker.ts' ? file : word))
  expect(JSON.parse((await greenroomProcess(...given)).stdout)).toEqual(['--verbose'])
  const words = ['--mesh', 'other', '--', '--json', '--help']
  const { stdout, stderr } = await greenroomProcess('run', file, ...words)
  expect(JSON.parse(stdout)).toEqual(words)
  expect(stderr).toContain("the mesh is 'default'")
})

test('greenroom run forwards SIGTERM to its program', async () => {
  const file = programOf('sleeper')
  const program = await startGreenroom('run', '--mesh', 'stage', file)
  await program.waitForLine('it plays')
  program.kill('SIGTERM')
  expect((await program.waitForExit()).code).toBe(143)
})

test('greenroom run rejects a missing file', async () => {
  const { code, stderr } = await greenroomProcess('run', '--json', join(runtime.path, 'none.ts'))
  expect(code).toBe(2)
  expect(JSON.parse(stderr)).toMatchObject({ error: { code: 'NO_PROGRAM' } })
})
