// Takes the README's pictures: `node scripts/screenshot.ts [run] [stage]` writes them to docs/recordings/.
// It needs Debian's chromium, pngquant, fonts-inter, iproute2 and nftables, and the superuser on an idle Linux machine.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Browser, Page } from 'playwright-core'
import { Stage, STEP_MS } from '../test/cli/demo/support/stage.ts'
import { launchBrowser } from '../test/support/browser.ts'
import { eventually } from '../test/support/eventually.ts'
import { root } from './run-command.ts'

const ADDRESS = /http:\S+#token=\S+/
/** Runs in the page. Stops all animations once a labelled hop is near the middle of its way, and returns whether one is. */
const PAUSE_HOPS = `(() => {
  const all = document.getAnimations()
  const isMidway = ({ effect }) =>
    effect.target.matches('.hop:has(text)') && Math.abs(effect.getComputedTiming().progress - 0.5) < 0.12
  if (!all.some(isMidway)) return false
  for (const one of all) one.pause()
  return true
})()`

interface Program extends AsyncDisposable {
  /** The first text that it prints and that matches. */
  printed(pattern: RegExp): Promise<string>
}

using state = mkdtempDisposableSync(join(tmpdir(), 'greenroom-screenshot-'))
const chosen = process.argv.slice(2)
for (const [name, take] of Object.entries({ run: pictureOfRun, stage: pictureOfStage }))
  if (chosen.length === 0 || chosen.includes(name)) save(`${name}.png`, await take())

async function pictureOfRun(): Promise<Buffer> {
  await using ride = start(writeLastingRide())
  await ride.printed(/accepted/)
  await using dashboard = start(join(root, 'cli/index.ts'), 'watch', '--web', ':0', '--mesh', 'taxis')
  await using browser = await launchBrowser()
  const page = await open(browser, await dashboard.printed(ADDRESS), 1_100, 850)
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

/** Plays the demo on three hosts, pulls the arbiter's plug, and catches a change on its way between the others. */
async function pictureOfStage(): Promise<Buffer> {
  using stage = await Stage.open('alpha', 'beta', 'gamma')
  await stage.up('alpha', ['--allow-code'])
  await stage.inviteAll('alpha')
  const demo = await stage.start('laptop', ['demo'])
  await using browser = await stage.launchBrowser()
  const page = await open(browser, ADDRESS.exec(await demo.waitForLine(ADDRESS, STEP_MS))![0], 1_920, 1_080)
  // The first host runs this pool, so its loss is sure to cause a change: the pool starts elsewhere.
  await page.getByText('demo:receipts', { exact: true }).waitFor()
  for (const name of ['beta', 'gamma']) await stage.up(name, ['--allow-code'])
  await page.getByText('17 actors').waitFor()
  await page.getByText(/^\d+ calls/).waitFor()
  await page.getByText('alpha is the arbiter').waitFor()
  stage.plug('alpha', 'down')
  await page.locator('.node.gone').waitFor()
  await eventually('a change travels', async () => await page.evaluate<boolean>(PAUSE_HOPS), STEP_MS)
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

async function open(browser: Browser, address: string, width: number, height: number): Promise<Page> {
  const page = await browser.newPage({ viewport: { width, height }, colorScheme: 'dark' })
  page.setDefaultTimeout(120_000)
  await page.goto(address)
  return page
}

function save(name: string, picture: Buffer): void {
  const compressed = execFileSync('pngquant', ['--nofs', '--speed=1', '-'], { input: picture })
  writeFileSync(join(root, 'docs/recordings', name), compressed)
}
