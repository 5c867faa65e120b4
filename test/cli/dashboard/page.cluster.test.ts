import { describe, expect, test } from 'vitest'
import { serveDashboard } from '../../../cli/dashboard/server.ts'
import { observeMesh } from '../../../index.ts'
import { hasChromium, launchBrowser } from '../../support/browser.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { openPage } from './support/open-page.ts'
import { region, search, shows } from './support/read-page.ts'

const troupe = new URL('../fixtures/troupe.ts', import.meta.url)
const MARKUP = '<i id="markup">Zoë</i>'

describe.skipIf(!hasChromium)('the dashboard in Chromium', () => {
  useRuntimeDir()

  test('shows a real actor, with its name, log and errors as text', async () => {
    await using browser = await launchBrowser()
    await using root = await startProgram(troupe, { args: ['web', '1', MARKUP] })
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
  })
})
