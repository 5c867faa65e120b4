import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { UpReport } from '../../cli/commands/up.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { isAlive } from '../support/process-watcher.ts'

const ACTOR = fixtureScript(new URL('fixtures/printer.ts', import.meta.url))

expectNothingLeft()

test("a killed root's deployed actor cleans up, and its detached helper ends", { timeout: INSTALL_MS }, async () => {
  const project = await newProject()
  onTestFinished(() => rmSync(project, { recursive: true, force: true }))
  const env = { XDG_RUNTIME_DIR: project, XDG_STATE_HOME: join(project, 'state'), GREENROOM_MESH: 'studio' }
  const greenroom = async (...args: string[]): Promise<string> =>
    await execute(process.execPath, ['node_modules/greenroom/dist/cli/index.js', ...args], project, { env })
  writeFileSync(join(project, 'printer.js'), ACTOR)
  const report = await greenroom('up', '--listen', '127.0.0.1:0', '--allow-code', '--detach', '--json')
  const root = JSON.parse(report) as UpReport
  await greenroom('deploy', 'printer.js', '--on', root.name, '--main', 'serve', '--trial', '0')
  const helper = Number(readFileSync(join(project, 'helper.pid'), 'utf8'))
  expect(isAlive(helper)).toBe(true)

  process.kill(-root.pid, 'SIGKILL')
  await eventually('the helper has ended', () => !isAlive(helper))
  expect(existsSync(join(project, 'cleaned'))).toBe(true)
})
