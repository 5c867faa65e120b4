// Takes the README's pictures: `node scripts/screenshot.ts` writes run.png and dashboard.png to docs/recordings/.
// It needs Debian's chromium, pngquant and fonts-inter, and an idle Linux machine.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import type { Page } from 'playwright-core'
import { launchBrowser } from '../test/support/browser.ts'
import { root } from './run-command.ts'

/** Milliseconds for the plots to fill, before and after the election. */
const PLOT_MS = 25_000
const ADDRESS = /http:\S+#token=\w+/

interface Program extends AsyncDisposable {
  /** The first text that it prints and that matches. */
  printed(pattern: RegExp): Promise<string>
}

using state = mkdtempDisposableSync(join(tmpdir(), 'greenroom-screenshot-'))
await using browser = await launchBrowser()
save('run.png', await pictureOfRun())
save('dashboard.png', await pictureOfElection())

async function pictureOfRun(): Promise<Buffer> {
  await using ride = start(writeLastingRide())
  await ride.printed(/accepted/)
  await using dashboard = start(join(root, 'cli/index.ts'), 'watch', '--web', ':0', '--mesh', 'taxis')
  await using page = await open(await dashboard.printed(ADDRESS), 1_100)
  await page.getByRole('link', { name: 'Runs' }).click()
  await page.goto(`${page.url()}?run=ride/17`)
  const tree = page.getByRole('region', { name: 'Run', exact: true })
  await tree.getByRole('button', { name: 'steps' }).click()
  await tree.getByText('answer', { exact: true }).nth(1).waitFor()
  await page.mouse.move(0, 0)
  return await tree.screenshot()
}

/** Copies the ride of the workflows guide, so that it joins a named mesh and stays there after its result. */
function writeLastingRide(): string {
  const file = join(state.path, 'ride.mts')
  const source = readFileSync(join(root, 'examples/guides/ride.ts'), 'utf8')
    .replace("'greenroom'", JSON.stringify(join(root, 'index.ts')))
    .replace('run(main, {', "run(() => main().then(() => new Promise(() => {})), { mesh: 'taxis',")
  writeFileSync(file, source)
  return file
}

async function pictureOfElection(): Promise<Buffer> {
  await using demo = start(join(root, 'examples/premiere.ts'), '--web', '--no-open')
  await using page = await open(await demo.printed(ADDRESS), 1_440)
  const whole = page.getByRole('region', { name: 'Actors' }).getByText('17', { exact: true })
  await whole.waitFor()
  await delay(PLOT_MS)
  await page.getByRole('button', { name: 'Kill' }).click()
  await page.keyboard.press('Enter')
  await whole.waitFor({ state: 'detached' })
  await whole.waitFor()
  await page.mouse.move(0, 0)
  await delay(PLOT_MS)
  return await page.screenshot()
}

/** Runs a file with Node. The pictures show the machine's name, so the program gets one of its own. */
function start(...args: string[]): Program {
  const child = spawn('unshare', ['-ru', 'sh', '-c', 'hostname demo && exec "$@"', 'sh', process.execPath, ...args], {
    cwd: state.path,
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, XDG_STATE_HOME: state.path, XDG_RUNTIME_DIR: state.path },
  })
  const exited = once(child, 'exit')
  return {
    async printed(pattern) {
      for await (const line of createInterface({ input: child.stdout })) {
        const text = pattern.exec(line)?.[0]
        if (text !== undefined) return text
      }
      throw new Error(`${args[0]} has ended without printing ${pattern}`)
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGINT')
      await exited
    },
  }
}

async function open(address: string, width: number): Promise<Page> {
  const page = await browser.newPage({ viewport: { width, height: 850 }, colorScheme: 'dark' })
  page.setDefaultTimeout(120_000)
  await page.goto(address)
  return page
}

function save(name: string, picture: Buffer): void {
  const compressed = execFileSync('pngquant', ['--nofs', '--speed=1', '-'], { input: picture })
  writeFileSync(join(root, 'docs/recordings', name), compressed)
}
