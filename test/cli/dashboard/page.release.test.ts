import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { serveDashboard } from '../../../cli/dashboard/server.ts'
import { observeMesh } from '../../../index.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import { hasChromium, launchBrowser } from '../../support/browser.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { DASHBOARD_ADDRESS } from '../../support/lines.ts'
import { watchProcesses } from '../../support/process-watcher.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { startGreenroom } from '../support/greenroom.ts'
import { addressIn } from './support/client.ts'
import { followRestart } from './support/follow-restart.ts'
import { idOf, LargeMesh } from './support/large-mesh.ts'
import { openPage } from './support/open-page.ts'
import { region, search, shows } from './support/read-page.ts'

const troupe = new URL('../fixtures/troupe.ts', import.meta.url)
const LONG = { timeout: deadline(180_000) }

async function stop(page: Page, name: 'Kill' | 'Cancel' | 'Drain', reason: string): Promise<void> {
  await page.getByRole('button', { name }).click()
  await page.getByLabel('Reason').fill(reason)
  await page.getByRole('dialog').getByRole('button', { name }).click()
}

describe.skipIf(!hasChromium)('the dashboard in Chromium', () => {
  let browser: Browser
  useRuntimeDir()
  beforeAll(async () => {
    browser = await launchBrowser()
  })
  afterAll(async () => await browser.close())

  test(
    'waits for a mesh, acts on it without a history, and tells when the mesh or the server is gone',
    LONG,
    async () => {
      await using command = await startGreenroom('watch', '--web', '--act', '--mesh', 'web', '--interval', '250ms')
      const page = await openPage(browser, addressIn(await command.waitForLine(DASHBOARD_ADDRESS)))
      await shows(page, 'greenroom up --mesh web')
      await using root = await startProgram(troupe, { args: ['web', '3', 'rex', 'donny', 'frank'] })
      await root.waitForLine('is ready', 30_000)
      await search(page, 'donny')
      await page.getByLabel('Log level').selectOption('error')
      await shows(page, 'The log level of donny and its descendants is error')
      await stop(page, 'Drain', 'a new version')
      await shows(region(page, 'Why it ended'), /drains donny.*a new version/)
      await search(page, 'frank')
      await stop(page, 'Cancel', 'not needed')
      await shows(page, 'not in the mesh')
      await page.keyboard.press('3')
      await shows(page, 'No pools, services or topics')
      await page.keyboard.press('4')
      await shows(page, 'history is off in rex')
      await shows(page, `${operatorName()}, an observer, sets the log level of donny: error`)
      await page.keyboard.press('1')
      root.kill()
      await shows(page.getByRole('alert'), 'No root answers')
      command.kill('SIGINT')
      await shows(page.getByRole('alert'), 'server does not answer')
      expect((await command.waitForExit()).code).toBe(130)
    },
  )

  test("the history leads from an ended actor's address to its successor", LONG, async () => {
    await using root = await startProgram(troupe, { args: ['kept', '2', 'rex', 'cart'], env: { TROUPE_HISTORY: 'on' } })
    await root.waitForLine('is ready', 30_000)
    await using observer = await observeMesh({ mesh: 'kept' })
    await using dashboard = await serveDashboard(':0', { mesh: 'kept', act: false, intervalMs: 250 })
    const page = await openPage(browser, dashboard.url)
    await shows(region(page, 'Arbiter'), 'rex')
    await followRestart(page, observer, 'cart', 'rex')
  })

  test('a link by name keeps the plots of an actor that has ended', async () => {
    const { members, connect } = new LargeMesh(1, 2)
    await using dashboard = await serveDashboard(':0', { mesh: 'small', act: false, intervalMs: 250, connect })
    const page = await openPage(browser, dashboard.url)
    await page.evaluate("location.hash = '#/actor?id=worker-1-1'")
    await page.getByRole('heading', { name: 'worker-1-1', level: 1 }).waitFor()
    await shows(region(page, 'Memory'), /\d MiB/)
    members.pop()
    await shows(page, 'not in the mesh')
    expect(await page.locator('canvas').count()).toBe(4)
  })

  test('pages, searches and shares a list of 5,000 actors, and reads nothing while it is hidden', LONG, async () => {
    const mesh = new LargeMesh(50, 100)
    await using dashboard = await serveDashboard(':0', {
      mesh: 'large',
      act: false,
      intervalMs: 500,
      connect: mesh.connect,
    })
    const page = await openPage(browser, dashboard.url)
    await shows(page, /of 5,000 actors measured/)
    await shows(page, '1–12 of 50')
    expect(await page.locator('.node').count()).toBe(50)
    await shows(region(page, 'Calls'), /^(\d,)?\d{3} of 5,000 actors measured/)
    await page.keyboard.press('2')
    await shows(page, '1–50 of 5,000')
    await page.getByRole('link', { name: 'Last' }).click()
    await shows(page, '4,951–5,000 of 5,000')
    await eventually('a visible actor to be polled', () => mesh.polled.includes(idOf('worker-50-50')), 15_000)
    await page.getByRole('link', { name: 'Unhealthy' }).click()
    await shows(page, /^5 of 5,000 actors/)
    const link = page.url()
    for (const key of ['j', 'j', 'j', 'k', 'Enter']) await page.keyboard.press(key)
    await page.getByRole('heading', { name: 'worker-18-77' }).waitFor()

    // A headless tab is never hidden.
    const hide = async (value: boolean): Promise<unknown> =>
      await page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true })
        .dispatchEvent(new Event('visibilitychange'))`)
    await hide(true)
    await eventually('the observer to leave', () => mesh.observers === 0)
    await hide(false)
    await eventually('the observer to return', () => mesh.observers === 1)
    await page.close()

    const other = await openPage(browser, link)
    await shows(other, 'needs its token')
    for (const [given, result] of [
      ['wrong', 'token is not valid'],
      [dashboard.url, /^5 of 5,000 actors/],
    ] as const) {
      await other.getByLabel('Address or token').fill(given)
      await other.keyboard.press('Enter')
      await shows(other, result)
    }
    const background = 'getComputedStyle(document.documentElement).backgroundColor'
    const light = await other.evaluate(background)
    await other.keyboard.press('t')
    await other.setViewportSize({ width: 360, height: 700 })
    await other.reload()
    await shows(other, 'worker-18-77')
    expect(await other.evaluate(background)).not.toBe(light)
    expect(await other.evaluate('document.documentElement.scrollWidth')).toBe(360)
  })
})

describe.skipIf(!hasChromium)('npm start -- --web', () => {
  test('the demo shows traffic and pools, elects a new arbiter after a kill, and tells why', LONG, async () => {
    const processes = watchProcesses()
    await using browser = await launchBrowser()
    await using demo = await startProgram(new URL('../../../examples/premiere.ts', import.meta.url), {
      args: ['--web', '--no-open'],
    })
    const page = await openPage(browser, addressIn(await demo.waitForLine(DASHBOARD_ADDRESS, 30_000)))
    await shows(page, 'in 4 trees')
    await shows(region(page, 'Mesh'), /^[\d.]+ calls\/s$/)
    await page.keyboard.press('3')
    await shows(region(page, 'pool demo:receipts'), /on (lyric|odeon|rex|roxy)/)
    await shows(region(page, 'service demo:catalogue:local'), 'demo:catalogue')
    await shows(region(page, 'topic demo:orders:local'), 'demo:checkout')
    await search(page, 'roxy')
    await shows(region(page, 'Streams'), 'shop#stockLevels')

    await page.keyboard.press('1')
    await region(page, 'Arbiter').getByRole('button', { name: 'Kill' }).click()
    const killed = (await page.getByRole('dialog').getAttribute('aria-label'))!.slice('Kill '.length, -1)
    await page.getByLabel('Reason').fill('a drill')
    await page.keyboard.press('Enter')
    const successor = `^ ?(?!${killed})(lyric|odeon|rex|roxy)`
    await shows(region(page, 'Arbiter'), new RegExp(successor))
    await shows(region(page, 'Latest events'), new RegExp(`${successor} is the arbiter`))
    await page.keyboard.press('4')
    await shows(page.getByRole('group', { name: 'Arbiters' }), new RegExp(successor))
    await page.getByRole('link', { name: 'Failures', exact: true }).click()
    await page
      .getByRole('listitem')
      .filter({ hasText: `${killed} was declared dead` })
      .first()
      .getByText('Why?')
      .click()
    await shows(page.locator('.cause'), `${operatorName()} killed ${killed}: a drill`)
    await page.keyboard.press('Escape')
    await page.getByRole('dialog').waitFor({ state: 'detached' })

    // The watcher counts the browser's processes too.
    await browser.close()
    demo.kill('SIGINT')
    expect((await demo.waitForExit(30_000)).code, `stderr: ${demo.stderr.join('\n')}`).toBe(130)
    await processes.expectNoneLeft()
  })
})
