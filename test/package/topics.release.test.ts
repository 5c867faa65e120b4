import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { fixtureScript } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

useRuntimeDir()

const PROGRAM = fixtureScript(new URL('fixtures/news.ts', import.meta.url))

test('the installed package carries a topic, and counts it in metrics', { timeout: INSTALL_MS }, async () => {
  const project = await newProject()
  onTestFinished(() => rm(project, { recursive: true, force: true }))
  await writeFile(join(project, 'main.js'), PROGRAM)
  const output = await execute(process.execPath, ['main.js'], project, { timeout: deadline(60_000) })
  expect(output.split('\n')[0]).toBe('process,thread,pipe')
  expect(output).toMatch(/^greenroom_topic_.*delivered.* 3$/m)
})
