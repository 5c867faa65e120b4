import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { hasChromium, launchBrowser } from '../support/browser.ts'
import { deadline } from '../support/headroom.ts'
import { checkout, execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

const VITE = 'node_modules/vite/bin/vite.js'
let project: string

useRuntimeDir()
beforeAll(async () => {
  project = await newProject({ packages: ['vite@8.4.6'] })
  await cp(join(checkout, 'examples/web'), project, { recursive: true })
  await execute(process.execPath, [VITE, 'build'], project)
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))

test("Vite builds the example to less than 125 KiB with gzip, without the actor's code", async () => {
  const files = await readdir(join(project, 'dist/assets'))
  expect(files).toHaveLength(1)
  const code = await readFile(join(project, 'dist/assets', files[0]!), 'utf8')
  expect(gzipSync(code).length).toBeLessThan(125 * 1024)
  expect(code).not.toContain('poured')
})

test("the example and the guide type-check without Node's types", async () => {
  const guide = await readFile(join(checkout, 'docs/guides/guests.md'), 'utf8')
  const snippet = /^```ts\n(import .* from 'greenroom\/web'[^]*?)^```/m.exec(guide)![1]
  const wrong = ["await shop.run(price, 'two')", 'for await (const step of shop.run(brew, 2)) step.trim()']
  await writeFile(
    join(project, 'guide.ts'),
    [snippet, ...wrong.map((line) => `// @ts-expect-error\n${line}`)].join('\n'),
  )
  await writeFile(join(project, 'check.json'), JSON.stringify({ extends: './tsconfig.json', files: ['guide.ts'] }))
  expect(await execute(join(checkout, 'node_modules/.bin/tsc'), ['-p', 'check.json'], project)).toBe('')
})

test('server-side rendering can import greenroom/web', async () => {
  const script = "console.log(typeof (await import('greenroom/web')).joinMesh)"
  expect(await execute(process.execPath, ['--input-type=module', '-e', script], project)).toBe('function\n')
})

test.skipIf(!hasChromium).each(['preview', 'dev'])('the example runs under vite %s (needs chromium)', async (mode) => {
  const options = { cwd: project, fromModules: true, env: { NO_COLOR: '1' } }
  const server = await startProgram('server.ts', { ...options, args: ['0'] })
  const vite = await startProgram(VITE, { ...options, args: [mode, '--host', '127.0.0.1', '--port', '0'] })
  await using browser = await launchBrowser()
  const link = /http\S+/.exec(await vite.waitForLine('Local:'))![0] + new URL(await server.waitForLine('http:')).hash
  const [customer, other] = [await browser.newPage(), await browser.newPage()]
  for (const page of [other, customer]) {
    page.setDefaultTimeout(deadline(15_000))
    await page.goto(link)
    await page.locator('button:enabled').waitFor()
  }
  await customer.getByRole('button').click()
  expect(await other.locator('li').textContent()).toBe('2 × tea')
  expect(await customer.locator('output').textContent()).toBe('£5.00')

  await other.getByLabel('Cups').fill('99')
  await other.getByRole('button').click()
  await other.locator('progress:not([value="0"])').waitFor()
  await other.close()
  expect(await server.waitForLine('of 99')).not.toBe('poured 99 of 99')
})
