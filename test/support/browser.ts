import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, chromium } from 'playwright-core'

const executablePath = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map((folder) => join(folder, 'chromium'))
  .find((file) => existsSync(file))

/** Whether Debian's `chromium` is installed. Tests that need it skip otherwise. */
export const hasChromium: boolean = executablePath !== undefined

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
