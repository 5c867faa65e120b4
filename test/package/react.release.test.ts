// docs/recipes/react.md, in the installed package and in real browsers.
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { hasChromium, hasFirefox, launchBrowser, launchFirefox } from '../support/browser.ts'
import { deadline } from '../support/headroom.ts'
import { checkout, execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { unusedPort } from './support/web-host.ts'

const VITE = 'node_modules/vite/bin/vite.js'
const PACKAGES = [
  'react@19.3.1',
  'react-dom@19.3.1',
  'zod@4.6.7',
  'vite@8.3.8',
  '@types/node@26.6.6',
  '@types/react@19.3.4',
  '@types/react-dom@19.3.0',
]
const patiently = { timeout: deadline(30_000), interval: 50 }
let project: string

useRuntimeDir()
beforeAll(async () => {
  project = await newProject({ packages: PACKAGES })
  await cp(join(checkout, 'examples/recipes/react'), project, { recursive: true })
  await execute(process.execPath, [VITE, 'build'], project)
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))

test('the page type-checks, and a wrong name or argument does not', async () => {
  const app = await readFile(join(project, 'app.tsx'), 'utf8')
  const wrong = ["run('ad', 'tea')", "run('add', 1)", "run('mark', 'id')", 'store().getSnapshot().state?.itmes']
  const lines = wrong.map((use) => `// @ts-expect-error\nmesh.entity<typeof todos>('todo', 'ada').${use}`)
  await writeFile(join(project, 'wrong.tsx'), [app, ...lines].join('\n'))
  await writeFile(
    join(project, 'check.json'),
    JSON.stringify({ extends: './tsconfig.json', files: ['wrong.tsx', 'server.ts'] }),
  )
  expect(await execute(join(checkout, 'node_modules/.bin/tsc'), ['-p', 'check.json'], project)).toBe('')
})

test("the build has none of the server's code", async () => {
  const [file] = await readdir(join(project, 'dist/assets'))
  expect(await readFile(join(project, 'dist/assets', file!), 'utf8')).not.toContain('the list is full')
})

async function add(page: Page, text: string): Promise<void> {
  await page.getByLabel('New item').fill(text)
  await page.getByRole('button').click()
}

const untilItems = (page: Page, ...items: string[]) =>
  expect.poll(() => page.locator('label').allTextContents(), patiently).toEqual(items)
const untilOutput = (page: Page, text: string) =>
  expect.poll(() => page.locator('output').textContent(), patiently).toContain(text)

describe.each([
  ['chromium', hasChromium, launchBrowser, 'dev'],
  ['chromium', hasChromium, launchBrowser, 'preview'],
  ['firefox-esr', hasFirefox, launchFirefox, 'preview'],
] as const)('needs %s', (name, isInstalled, launch, mode) => {
  test.skipIf(!isInstalled)(
    `two tabs share a list through a restart, under vite ${mode}`,
    { timeout: INSTALL_MS },
    async () => {
      const store = `sqlite:${join(project, `${name}-${mode}.db`)}`
      const env = { NO_COLOR: '1', API_PORT: String(await unusedPort()), GREENROOM_STORE: store }
      const options = { cwd: project, fromModules: true, env }
      const server = await startProgram('server.ts', options)
      const vite = await startProgram(VITE, { ...options, args: [mode, '--host', '127.0.0.1', '--port', '0'] })
      await server.waitForLine('listening', 30_000)
      const link = /http\S+/.exec(await vite.waitForLine('Local:', 30_000))![0]
      await using browser = await launch()
      const [one, other] = [await browser.newPage(), await browser.newPage()]
      const uncaught: Error[] = []
      for (const page of [one, other]) {
        page.setDefaultTimeout(patiently.timeout)
        page.on('pageerror', (error) => uncaught.push(error))
        await page.goto(link)
      }

      await add(one, ' tea ')
      await untilItems(other, 'tea')
      await other.getByLabel('tea').click()
      await expect.poll(() => one.getByLabel('tea').isChecked(), patiently).toBe(true)
      await add(one, ' ')
      await untilOutput(one, 'argument 1')

      server.kill('SIGKILL')
      await untilOutput(one, 'Reconnecting')
      for (const text of ['milk', 'jam', 'bread']) await add(one, text)
      await startProgram('server.ts', options)
      for (const page of [one, other]) await untilItems(page, 'tea', 'milk', 'jam', 'bread')
      expect(uncaught).toEqual([])
    },
  )
})
