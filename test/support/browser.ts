import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { delimiter, join } from 'node:path'
import { type Browser, chromium, type Page } from 'playwright-core'
import { INSTALL_MS, installTools } from './installed.ts'

function pathOf(program: string): string | undefined {
  const files = (process.env['PATH'] ?? '').split(delimiter).map((folder) => join(folder, program))
  return files.find((file) => existsSync(file))
}

const executablePath = pathOf('chromium')
const firefoxPath = pathOf('firefox-esr')

/** Whether Debian's `chromium` is installed. Tests that need it skip otherwise. */
export const hasChromium: boolean = executablePath !== undefined
export const hasFirefox: boolean = firefoxPath !== undefined

/**
 * Starts a headless Chromium that reaches only the loopback interface. The caller closes it.
 *
 * @param wrapper a script that runs `chromium`, for example in a network namespace
 */
export async function launchBrowser(args: readonly string[] = [], wrapper?: string): Promise<Browser> {
  if (executablePath === undefined) throw new Error('chromium is not on the PATH: apt-get install chromium')
  return await chromium.launch({
    executablePath: wrapper ?? executablePath,
    args: [
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-domain-reliability',
      '--no-pings',
      '--no-proxy-server',
      '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1, EXCLUDE ::1',
      '--disable-gpu',
      ...args,
    ],
  })
}

/** What the pages of Playwright and Puppeteer have in common. */
export type AnyPage = Pick<Page, 'goto' | 'bringToFront' | 'click' | 'keyboard' | 'evaluate'>

interface AnyBrowser extends AsyncDisposable {
  newPage(): Promise<AnyPage>
}

/**
 * Starts Debian's Firefox with Puppeteer, because Playwright needs commands that it lacks. It resolves every name to the
 * loopback interface. The caller closes it.
 */
export async function launchFirefox(): Promise<AnyBrowser> {
  if (firefoxPath === undefined) throw new Error('firefox-esr is not on the PATH: apt-get install firefox-esr')
  const load = createRequire(join(await installTools('puppeteer-core@26.3.0'), 'package.json'))
  const puppeteer = load('puppeteer-core') as { launch(options: object): Promise<AnyBrowser> }
  const extraPrefsFirefox = { 'network.dns.forceResolve': '127.0.0.1', 'network.proxy.type': 0, 'network.trr.mode': 5 }
  return await puppeteer.launch({
    browser: 'firefox',
    executablePath: firefoxPath,
    extraPrefsFirefox,
    timeout: INSTALL_MS,
  })
}
