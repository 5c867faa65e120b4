// docs/recipes/react.md, in the installed package and in real browsers.
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type AnyPage, hasChromium, hasFirefox, launchBrowser, launchFirefox } from '../support/browser.ts'
import { deadline } from '../support/headroom.ts'
import { checkout, execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { unusedPort } from './support/web-host.ts'

const VITE = 'node_modules/vite/bin/vite.js'
const PACKAGES = [
  'react@19.3.1',
  'react-dom@19.3.1',
  'zod@4.7.4',
  'vite@8.4.6',
  '@types/node@26.6.13',
  '@types/react@19.3.5',
  '@types/react-dom@19.3.0',
]
/** Firefox also reports each refused WebSocket to the driver as a page's error. */
const COLLECT_UNCAUGHT = `globalThis.uncaught = []
for (const type of ['error', 'unhandledrejection']) addEventListener(type, (event) => uncaught.push(String(event.reason ?? event.error)))`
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
    JSON.stringify({
      extends: './tsconfig.json',
      compilerOptions: { declaration: true },
      files: ['wrong.tsx', 'server.ts'],
    }),
  )
  expect(await execute(join(checkout, 'node_modules/.bin/tsc'), ['-p', 'check.json'], project)).toBe('')
})

test("the build has none of the server's code", async () => {
  const [file] = await readdir(join(project, 'dist/assets'))
  expect(await readFile(join(project, 'dist/assets', file!), 'utf8')).not.toContain('the list is full')
})

async function add(page: AnyPage, text: string): Promise<void> {
  await page.bringToFront()
  await page.click('input[name=text]')
  await page.keyboard.type(text)
  await page.click('button')
}

const textsOf = (page: AnyPage, selector: string) =>
  page.evaluate(`Array.from(document.querySelectorAll('${selector}'), (one) => one.textContent)`)
const untilTexts = (page: AnyPage, selector: string, ...texts: unknown[]) =>
  expect.poll(() => textsOf(page, selector), patiently).toEqual(texts)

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
      const [one, other]: [AnyPage, AnyPage] = [await browser.newPage(), await browser.newPage()]
      for (const page of [one, other]) {
        await page.goto(link)
        await untilTexts(page, 'button', 'Add')
        await page.evaluate(COLLECT_UNCAUGHT)
      }

      await add(one, ' tea ')
      await untilTexts(other, 'label', 'tea')
      await other.bringToFront()
      await other.click('label')
      await untilTexts(one, 'label:has(:checked)', 'tea')
      await add(one, ' ')
      await untilTexts(one, 'output', expect.stringContaining('argument 1'))

      server.kill('SIGKILL')
      await untilTexts(one, 'output', 'Reconnecting…')
      for (const text of ['milk', 'jam', 'bread']) await add(one, text)
      await startProgram('server.ts', options)
      for (const page of [one, other]) await untilTexts(page, 'label', 'tea', 'milk', 'jam', 'bread')
      for (const page of [one, other]) expect(await page.evaluate('uncaught')).toEqual([])
    },
  )
})
