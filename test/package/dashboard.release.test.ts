import { existsSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { addressIn, Client } from '../cli/dashboard/support/client.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { watchProcesses } from '../support/process-watcher.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

const DIST = 'node_modules/greenroom/dist'
let project: string

useRuntimeDir()
beforeAll(async () => {
  project = await newProject()
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))

test.each(['', 'modules'])('up --dashboard serves the shipped page, with GREENROOM_BOOT=%s', async (boot) => {
  const processes = watchProcesses()
  const args = 'up --mesh web --name rex --listen 127.0.0.1:0 --dashboard :0 --act --detach'.split(' ')
  const output = await execute(process.execPath, [`${DIST}/cli/index.js`, ...args], project, {
    env: { GREENROOM_BOOT: boot },
  })
  try {
    const client = new Client(addressIn(output))
    for (const file of ['', 'page.js', 'page.css', 'icon.svg']) {
      const text = await readFile(join(project, DIST, 'boot/dashboard', file || 'index.html'), 'utf8')
      expect(await client.send(`GET /${file}`)).toMatchObject({ status: 200, text })
    }
    const page = await client.live()
    const { id, name } = await page.next(({ actors }) => actors?.set.find(({ reading }) => reading))
    expect(name).toBe('rex')
    expect((await client.send('POST /act', { act: 'level', actor: id, level: 'error' })).status).toBe(200)
    expect((await client.send('POST /history', { only: 'acts' })).text).toContain('set the log level of')
  } finally {
    // The open page must not keep the peer alive.
    process.kill(Number(/process (\d+)/.exec(output)![1]), 'SIGTERM')
  }
  await processes.expectNoneLeft()
})

test("the page's libraries are not installed, and their licences are shipped", async () => {
  const notices = await readFile(join(project, DIST, 'boot/dashboard/THIRD-PARTY-LICENSES.txt'), 'utf8')
  for (const name of ['preact', '@preact/signals', 'uplot']) {
    expect(notices).toContain(`\n${name} `)
    expect(existsSync(join(project, 'node_modules', name))).toBe(false)
  }
})
