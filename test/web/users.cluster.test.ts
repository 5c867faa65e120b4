import { randomUUID } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Browser, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { endSessions } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import type * as Web from '../../web/index.ts'
import { type post, rooms, setMembers } from '../features/pages/fixtures/rooms.ts'
import { CAN, openService, patiently } from '../features/pages/support.ts'
import { hasChromium, launchBrowser } from '../support/browser.ts'
import { buildBundle } from './support/site.ts'

// Globals of the page, for the functions that `evaluate` runs there.
declare const web: typeof Web
declare const lobby: Web.WebEntity<unknown>
declare const shown: Record<string, unknown>

/** Users by their cookie. */
const logins = new Map<string, string>()

function authenticate({ headers }: IncomingMessage) {
  const user = logins.get(headers.cookie ?? '')
  return user === undefined ? undefined : { user, can: CAN }
}

/** Any path but that of the bundle logs in the user whom it names. */
function serveSite(bundle: string, { url = '' }: IncomingMessage, response: ServerResponse): void {
  if (url === '/web.js') return void response.setHeader('content-type', 'text/javascript').end(bundle)
  const cookie = `session=${randomUUID()}`
  logins.set(cookie, url.slice(1))
  response.setHeader('set-cookie', `${cookie}; HttpOnly; SameSite=Lax`).setHeader('content-type', 'text/html')
  response.end('<link rel="icon" href="data:,"><script type="module">window.web = await import("/web.js")</script>')
}

async function openLobby(browser: Browser, port: number, user: string): Promise<Page> {
  const page = await browser.newPage()
  await page.goto(`http://127.0.0.1:${port}/${user}`)
  await page.waitForFunction('window.web')
  await page.evaluate(async () => {
    const lobby = (await web.joinMesh({ url: '/mesh' })).entity('room', 'lobby')
    const shown: Record<string, unknown> = {}
    const follow = async (name: 'watch' | 'presence') => {
      for await (const value of lobby[name]()) shown[name] = value
    }
    Promise.all([follow('watch'), follow('presence')]).catch(({ code }) => Object.assign(shown, { code }))
    Object.assign(globalThis, { lobby, shown })
  })
  return page
}

const shownIn = (page: Page) => expect.poll(() => page.evaluate(() => shown), patiently)

test.skipIf(!hasChromium)('users with cookies share a room across two instances (needs chromium)', async () => {
  const bundle = await buildBundle()
  await using mesh = await openTestMesh({ modules: [rooms] })
  await using one = await openService(mesh, { authenticate })
  await using other = await openService(await mesh.startActor('web'), { authenticate })
  for (const { server } of [one, other])
    server.removeAllListeners('request').on('request', (request, response) => serveSite(bundle, request, response))
  await mesh.act(() => rooms.get('lobby').run(setMembers, ['ada', 'bob']))
  await using browser = await launchBrowser()
  const [ada, bob] = [await openLobby(browser, one.port, 'ada'), await openLobby(browser, other.port, 'bob')]

  await bob.evaluate(() => lobby.run(web.named<typeof post>('room#post'), 'hello'))
  await shownIn(ada).toEqual({ watch: { lines: ['bob: hello'] }, presence: ['ada', 'bob'] })
  await shownIn(await openLobby(browser, one.port, 'eve')).toEqual({ code: 'NOT_GRANTED' })

  for (const [cookie, user] of logins) if (user === 'bob') logins.delete(cookie)
  expect(await mesh.act(() => endSessions('bob'))).toBe(1)
  await shownIn(bob).toMatchObject({ code: 'LOGIN_REFUSED' })
  await shownIn(ada).toMatchObject({ presence: ['ada'] })
})
