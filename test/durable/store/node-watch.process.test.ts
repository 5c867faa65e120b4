import { appendFileSync, writeFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { threadEnvironment } from '../../../node/system/platform.ts'
import { fixtureScript } from '../../support/fixture-source.ts'
import { startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { newFile } from './support.ts'

useRuntimeDir()

test('node --watch serves entities from SQLite, and keeps them over a save', async () => {
  const main = newFile('main.mjs')
  const server = new URL('../fixtures/watched-server.ts', import.meta.url)
  writeFileSync(main, fixtureScript(server, import.meta.resolve('../../../index.ts')))
  const watcher = await startProgram(main, { args: [`sqlite:${newFile()}`], nodeArgs: ['--watch'], fromModules: true })
  try {
    await watcher.waitForLine('visits 1', 30_000)
    appendFileSync(main, '// saved\n')
    await watcher.waitForLine('visits 2', 30_000)
    expect(watcher.stderr).toEqual(QUIET)
  } finally {
    watcher.kill('SIGTERM')
    await watcher.waitForExit()
  }
})

test('the threads of the code cache and the debugger do not report their imports either', () => {
  vi.stubEnv('WATCH_REPORT_DEPENDENCIES', '1')
  expect(threadEnvironment()).not.toHaveProperty('WATCH_REPORT_DEPENDENCIES')
  vi.unstubAllEnvs()
})
