// Takes the README's picture of the dashboard: `node scripts/screenshot.ts` writes docs/recordings/dashboard.png.
// It needs Debian's chromium, pngquant and fonts-inter, and an idle Linux machine.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { launchBrowser } from '../test/support/browser.ts'

const DEMO = fileURLToPath(new URL('../examples/premiere.ts', import.meta.url))
/** Milliseconds for the plots to fill, before and after the election. */
const PLOT_MS = 25_000

using state = mkdtempDisposableSync(join(tmpdir(), 'greenroom-screenshot-'))
// The picture shows the machine's name, so the demo gets one of its own.
const demo = spawn(
  'unshare',
  ['-ru', 'sh', '-c', 'hostname demo && exec "$@"', 'sh', process.execPath, DEMO, '--web', '--no-open'],
  {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, XDG_STATE_HOME: state.path, XDG_RUNTIME_DIR: state.path },
  },
)
const exited = once(demo, 'exit')
try {
  await using browser = await launchBrowser()
  const page = await browser.newPage({ viewport: { width: 1_440, height: 850 }, colorScheme: 'dark' })
  page.setDefaultTimeout(120_000)
  await page.goto(await printedAddress())
  const whole = page.getByRole('region', { name: 'Actors' }).getByText('17', { exact: true })
  await whole.waitFor()
  await delay(PLOT_MS)
  await page.getByRole('button', { name: 'Kill' }).click()
  await page.keyboard.press('Enter')
  await whole.waitFor({ state: 'detached' })
  await whole.waitFor()
  await page.mouse.move(0, 0)
  await delay(PLOT_MS)
  const picture = execFileSync('pngquant', ['--nofs', '--speed=1', '-'], { input: await page.screenshot() })
  writeFileSync(new URL('../docs/recordings/dashboard.png', import.meta.url), picture)
} finally {
  demo.kill('SIGINT')
  await exited
}

async function printedAddress(): Promise<string> {
  for await (const line of createInterface({ input: demo.stdout })) {
    const address = /http:\S+#token=\w+/.exec(line)?.[0]
    if (address !== undefined) return address
  }
  throw new Error('the demo has ended without printing an address')
}
