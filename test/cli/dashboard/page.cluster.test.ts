import { describe, expect, test } from 'vitest'
import { serveDashboard } from '../../../cli/dashboard/server.ts'
import { observeMesh } from '../../../index.ts'
import { hasChromium, launchBrowser } from '../../support/browser.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { followRestart } from './support/follow-restart.ts'
import { idOf, LargeMesh } from './support/large-mesh.ts'
import { badgeContrasts, smallestText } from './support/measure-page.ts'
import { openPage } from './support/open-page.ts'
import { region, search, shows } from './support/read-page.ts'

const troupe = new URL('../fixtures/troupe.ts', import.meta.url)
const MARKUP = '<i id="markup">Zoë</i>'

describe.skipIf(!hasChromium)('the dashboard in Chromium', () => {
  useRuntimeDir()

  test('shows a real actor, with its name, log and errors as text, and leads from an ended one to its successor', async () => {
    await using browser = await launchBrowser()
    await using root = await startProgram(troupe, { args: ['web', '2', MARKUP, 'cart'] })
    await using dashboard = await serveDashboard(':0', { mesh: 'web', act: false, intervalMs: 250 })
    await root.waitForLine('is ready')
    await using observer = await observeMesh({ mesh: 'web' })
    await observer.portal((await observer.members())[0]!).call('troupe#mutter', `${MARKUP}\u202E`)
    const page = await openPage(browser, dashboard.url)
    await shows(region(page, 'Arbiter'), MARKUP)
    expect(page.url()).not.toContain('token')
    expect(await page.locator('#markup').count()).toBe(0)
    await search(page, MARKUP)
    await shows(region(page, 'Log'), `${MARKUP}\\x202e`)
    await page.getByRole('row', { name: /^troupe#mutter 1 0 0/ }).waitFor()
    await shows(region(page, 'Functions'), 'troupe#dawdle')
    await observer
      .portal((await observer.members())[0]!)
      .call('troupe#fail', MARKUP)
      .catch(() => {})
    await shows(region(page, 'Latest errors'), `RangeError: ${MARKUP}`)
    await shows(region(page, 'Memory'), /\d MiB/)
    expect(await page.locator('canvas').count()).toBe(4)
    expect(await page.locator('#markup').count()).toBe(0)
    expect(await page.getByRole('button', { name: /Kill|Drain|Cancel/ }).count()).toBe(0)
    await page.setViewportSize({ width: 360, height: 700 })
    for (const table of await page.locator('table').all()) expect((await table.boundingBox())!.width).toBeLessThan(360)
    expect(await page.context().cookies()).toEqual([])
    await followRestart(page, observer, 'cart', MARKUP)
  })

  test('shows the shards and keys of an owner', async () => {
    await using browser = await launchBrowser()
    await using root = await startProgram(new URL('../../patterns/keys/fixtures/owner.ts', import.meta.url), {
      args: ['owns', JSON.stringify({ mesh: 'keys', name: 'landlord' })],
    })
    await root.waitForLine('ready')
    await using observer = await observeMesh({ mesh: 'keys' })
    await observer.portal((await observer.members())[0]!).call('tallies#add', 'one')
    await using dashboard = await serveDashboard(':0', { mesh: 'keys', act: false, intervalMs: 250 })
    const page = await openPage(browser, dashboard.url)
    await shows(region(page, 'Arbiter'), 'landlord')
    await search(page, 'landlord')
    await shows(page.locator('main'), 'shards 128, open 1')
  })

  test('the stage draws connections and a travelling change, and tells a loss and a return by name', async () => {
    await using browser = await launchBrowser()
    const startRoot = async (name: string): Promise<Program> => {
      // A false suspicion would take the only label.
      const root = await startProgram(troupe, { args: ['hall', '1', name], env: { TROUPE_PROFILE: 'lan' } })
      await root.waitForLine('is ready')
      return root
    }
    await using _alpha = await startRoot('alpha')
    await using _beta = await startRoot('beta')
    await using dashboard = await serveDashboard(':0', { mesh: 'hall', act: true, intervalMs: 250 })
    const page = await openPage(browser, `${dashboard.url}/stage`)
    const news = page.getByRole('status', { name: 'News' })
    const connections = page.locator('svg .connection')
    await connections.waitFor({ state: 'attached' })
    expect(page.url()).toMatch(/#\/stage$/)

    await using third = await startRoot(MARKUP)
    const hop = page.locator('svg .hop', { hasText: /^<i id=.* is up$/ }).first()
    await Promise.all([shows(news, `${MARKUP} has joined`), hop.waitFor({ state: 'attached' })])
    await connections.nth(2).waitFor({ state: 'attached' })
    third.kill()
    await shows(news, `${MARKUP} is gone`)
    expect([await page.locator('.node.gone').count(), await connections.count()]).toEqual([1, 1])
    await using _again = await startRoot(MARKUP)
    await shows(news, `${MARKUP} is back`)
    expect(await page.locator('.bad:not(button), #markup').count()).toBe(0)

    await page.setViewportSize({ width: 400, height: 700 })
    await page.locator('svg .count').first().waitFor()
    expect(await smallestText(page)).toBeGreaterThanOrEqual(12)
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(400)
    const button = page.getByRole('button', { name: 'Kill the arbiter' })
    await button.dblclick({ delay: 50 })
    await page.keyboard.type('a drill')
    expect(await page.getByRole('dialog').getByLabel('Reason').inputValue()).toBe('a drill')
    await page.mouse.click(5, 690)
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    expect(await button.and(page.locator(':focus')).count()).toBe(1)
  })

  test('opens with any address that has its token, keeps that, and says why other texts do not unlock it', async () => {
    const { connect } = new LargeMesh(1, 2)
    await using browser = await launchBrowser()
    await using dashboard = await serveDashboard(':0', { mesh: 'small', act: false, intervalMs: 250, connect })
    const { origin } = new URL(dashboard.url)
    const page = await openPage(browser, origin)
    const opens = async (name: string): Promise<void> => await page.getByRole('heading', { name, level: 1 }).waitFor()
    for (const [given, result] of [
      [`${origin}/#/actor?id=host-1`, 'That has no token'],
      ['wrong', 'The token is not valid'],
      ['wrong', 'not the one of this dashboard'],
      ['¿ what ?', 'That has no token'],
      [`${dashboard.url}/actor?id=worker-1-1`, 'Functions'],
    ] as const) {
      await page.getByLabel('Address or token').fill(given)
      await page.keyboard.press('Enter')
      await shows(page, result)
    }
    await opens('worker-1-1')
    await page.goto(`${dashboard.url}/actor?id=host-1`)
    await opens('host-1')

    await page.goto('about:blank')
    await page.goto(`${origin}/#token=outdated/actor?id=worker-1-1`)
    await opens('worker-1-1')
    await page.reload()
    await opens('worker-1-1')
    expect(page.url()).toBe(`${origin}/#/actor?id=worker-1-1`)
  })

  test('shows the vitals of a silent root as unknown, and badges with a contrast of 4.5', async () => {
    const mesh = new LargeMesh(1, 2)
    mesh.failures.set(idOf('host-1'), new Error('no answer'))
    mesh.threads.add(idOf('worker-1-1'))
    await using browser = await launchBrowser()
    const options = { mesh: 'small', act: false, intervalMs: 250, connect: mesh.connect }
    await using dashboard = await serveDashboard(':0', options)
    const page = await openPage(browser, dashboard.url)
    const card = region(page, 'Root host-1')
    await shows(card, '1 of 2 measured')
    expect(await card.locator('dl').textContent()).toMatch(/CPU–memory–$/)
    expect(await region(page, 'Memory').getByRole('link').textContent()).toBe('–')
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme })
      const contrasts = await badgeContrasts(page)
      expect(contrasts).toHaveLength(15)
      expect(contrasts.filter(([, contrast]) => !(contrast >= 4.5))).toEqual([])
    }
  })

  test('draws an instance in its host, and as a root of its own without one', async () => {
    // The first root is the arbiter.
    const mesh = new LargeMesh(5, 2)
    const hosts = { 'host-1': 'host-2', 'host-3': 'host-4', 'host-5': 'unknown' }
    for (const [instance, host] of Object.entries(hosts)) {
      const root = mesh.members.find(({ name }) => name === instance)!
      Object.assign(root, { name: 'chat', groups: [`greenroom:instance-on:${idOf(host)}`] })
    }
    await using browser = await launchBrowser()
    const options = { mesh: 'large', act: false, intervalMs: 250, connect: mesh.connect }
    await using dashboard = await serveDashboard(':0', options)
    const page = await openPage(browser, dashboard.url)
    await page.setViewportSize({ width: 1_500, height: 900 })
    await shows(region(page, 'Arbiter'), 'chat on host-2')
    await shows(region(page, 'Actors'), /5 trees, 2 of them/)
    expect(await page.locator('.node .name').allTextContents()).toEqual(['chat', 'host-2', 'host-4'])
    const host = page.locator('.map svg > g', { has: page.locator('.name', { hasText: 'host-2' }) })
    await host.locator('.leaf.arbiter .instance').waitFor()
    expect(await host.locator('.leaf text').allTextContents()).toEqual(['chat', 'worker-1-1', 'worker-2-1'])
    await page.locator('.link title', { hasText: 'chat on host-4' }).first().waitFor({ state: 'attached' })
    // A narrow map has no trees.
    await page.setViewportSize({ width: 500, height: 900 })
    await host.locator('.node.arbiter').waitFor()
  })
})
