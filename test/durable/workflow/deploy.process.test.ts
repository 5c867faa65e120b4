import { mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { joinMesh, type WorkflowChanges } from '../../../index.ts'
import { command } from '../../deploy/support.ts'
import { eventually } from '../../support/eventually.ts'
import { fixtureScript, fixtureSource } from '../../support/fixture-source.ts'
import { deadline } from '../../support/headroom.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import type { Edition } from './fixtures/deployed-order.ts'
import type { Version } from './fixtures/saved-job.ts'
import { declare, until } from './support.ts'

const folder = useRuntimeDir()
const INDEX = join(import.meta.dirname, '../../../index.ts')
const options = { timeout: deadline(90_000) }

test("a deploy's trial fails if open runs do not fit, and says what to declare", options, async () => {
  const project = join(folder.path, 'project')
  const file = join(project, 'order.ts')
  const notes = join(folder.path, 'notes')
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "name": "shop", "type": "module" }')
  const source = fixtureSource(
    new URL('fixtures/deployed-order.ts', import.meta.url),
    relative(realpathSync(project), INDEX),
  )
  const deploy = async (code: number, steps: string[], changes: WorkflowChanges = {}) => {
    writeFileSync(file, source.replace('EDITION', JSON.stringify({ steps, changes, notes } satisfies Edition)))
    return await command(code, 'deploy', file, '--on', 'alpha', '--trial', '100ms')
  }
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true, profile: 'lan' })
  await deploy(0, ['charge'])
  const run = declare('order', async () => {}).get('17')
  await run.start()
  await until(run, 'waiting')

  expect((await deploy(1, ['fraud', 'charge'])).stderr).toMatch(/"17" of order .*added: { 'fraud'/)
  expect(await run.read()).toMatchObject({ status: 'waiting' })
  await deploy(0, ['fraud', 'charge'], { added: { fraud: null } })
  await run.signal('approval', 'yes')
  expect([await run.result(), readFileSync(notes, 'utf8')]).toEqual(['yes', 'charge\n'])
})

test('saving a file under node --watch fails no run, even with one attempt and a broken version', options, async () => {
  const file = join(folder.path, 'main.mjs')
  const script = fixtureScript(new URL('fixtures/saved-job.ts', import.meta.url), INDEX)
  const save = (version: Version) => writeFileSync(file, script.replace('VERSION', version))
  save('endless')
  const program = await startProgram(file, { nodeArgs: ['--watch'] })
  try {
    await program.waitForLine('working in endless', 30_000)
    save('broken')
    await program.waitForLine(/is stuck/, 30_000)
    save('mended')
    await program.waitForLine('result done', 30_000)
    await eventually('it has ended', () => program.stdout.join().includes('Completed running'))
    expect(program.stdout.join().match(/first|undo/g)).toEqual(['first'])
  } finally {
    program.kill('SIGTERM')
    await program.waitForExit()
  }
})
