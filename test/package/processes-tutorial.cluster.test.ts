// Follows docs/start/processes.md on the installed package, with the programs and commands that the page shows.
import { writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { quotedExamples } from '../../scripts/docs/quote-examples.ts'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { Reader, readPage, Script, STEP_MS } from './support/reader.ts'
import { createProject } from './support/tutorial.ts'

const PAGE = readPage('docs/start/processes.md')
const reason = whyNoNetwork()

async function supervise(reader: Reader, script: Script): Promise<void> {
  const service = reader.start({ machine: 'laptop', line: 'node service.ts' })
  await service.waitForLine(/^ready$/)
  const call = script.next('greenroom call')
  await reader.expectShown(call)
  await reader.type(script.next('greenroom kill'))
  await pollSlowly('the worker answers again', async () => (await reader.type(call)) === call.shown, STEP_MS)
  expect(await reader.type(script.next('greenroom tree'))).toContain('1 restart')
  expect(await service.interrupt()).toBe(130)
}

describe.skipIf(reason !== undefined)(`the tutorial of processes${reason ? `: ${reason}` : ''}`, () => {
  expectNothingLeft(10_000)

  test('prints what it shows, and leaves no process', { timeout: INSTALL_MS }, async () => {
    const project = await createProject()
    for (const { file, code } of quotedExamples(PAGE)) await writeFile(join(project, basename(file)), code)
    using reader = new Reader(['laptop'], project, project)
    const script = new Script(PAGE)

    for (const file of ['one-actor.ts', 'nursery.ts', 'calls.ts']) await reader.expectShown(script.next(file))
    await supervise(reader, script)
    await reader.expectShown(script.next('pool.ts'))
    expect(script.left).toEqual([])
    expect(reader.isEmpty('laptop')).toBe(true)
  })
})
