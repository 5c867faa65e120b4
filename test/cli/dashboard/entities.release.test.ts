import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { serveDashboard } from '../../../cli/dashboard/server.ts'
import { joinMesh, openNursery } from '../../../index.ts'
import { parked, seed } from '../../durable/admin/support.ts'
import { declareBookings, importStates, manyStates } from '../../durable/fields/support.ts'
import { opened } from '../../durable/store/support.ts'
import { hasChromium, launchBrowser } from '../../support/browser.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { jamLater, pay, tills } from '../../telemetry/fixtures/tills.ts'
import { startInProcess } from '../support/greenroom.ts'
import { openPage } from './support/open-page.ts'
import { region, search, shows } from './support/read-page.ts'

const MARKUP = '<i id="markup">Zoë</i>\u202E'
const SHOWN = '<i id="markup">Zoë</i>\\x202e'
const LONGEST = 'k'.repeat(1_024)

describe.skipIf(!hasChromium)('entities in the dashboard', { timeout: deadline(120_000) }, () => {
  const directory = useRuntimeDir()

  test('shows a kind across its replicas, with keys and errors as text, and nothing before there is one', async () => {
    await using browser = await launchBrowser()
    const store = `sqlite:${join(directory.path, 'tills.db')}`
    await using _caller = await joinMesh({ mesh: 'market', name: 'caller', store, logLevel: 'error' })
    await using dashboard = await serveDashboard(':0', { mesh: 'market', act: false, intervalMs: 250 })
    const page = await openPage(browser, dashboard.url)
    await shows(region(page, 'Arbiter'), 'caller')
    const tab = page.getByRole('link', { name: 'Entities' })
    expect(await tab.count()).toBe(0)

    await openNursery(async (nursery) => {
      for (const name of ['alpha', 'beta']) await nursery.startActor(name, { modules: [tills] })
      await tills.get(MARKUP).run(jamLater, MARKUP, `no paper in ${MARKUP}`)
      await tills.get(LONGEST).run(jamLater, 'print', LONGEST.repeat(4))
      await tab.click()
      const card = region(page, 'entity till')
      await eventually('calls show as a rate', async () => {
        for (const key of [MARKUP, MARKUP, LONGEST, 'שלום 1', '']) await tills.get(key).run(pay, 1)
        return Number(await card.locator('.value').textContent()) > 0
      })
      await shows(card, /^replicas2$/)
      await shows(card, /^failing timers2$/)
      await shows(card, store)
      await shows(
        region(page, 'Failures of till')
          .getByRole('listitem')
          .filter({ hasText: `timer:${SHOWN}` }),
        `no paper in ${SHOWN}`,
      )
      for (const key of [SHOWN, LONGEST, 'שלום 1', 'the empty key']) await shows(card.getByRole('cell'), key)
      expect(await page.getByRole('button', { name: 'Drop' }).count()).toBe(0)
      expect(await page.locator('#markup').count()).toBe(0)
      expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true)

      await page.keyboard.press('3')
      await shows(page, 'No pools, services or topics')
      await search(page, 'alpha')
      await page.getByRole('link', { name: 'till', exact: true }).waitFor()
      expect(await page.getByRole('main').textContent()).not.toMatch(/entity:|greenroom:store/)
      const actors = startInProcess('actors', '--mesh', 'market')
      await actors.waitForExit(30_000)
      expect(actors.stdout.join('\n')).toMatch(/alpha \(\w+\) +serves till$/m)

      await page.keyboard.press('6')
      nursery.cancel()
    })
    await shows(region(page, 'entity till'), 'no replicas')
  })

  test('pages through parked work, retries and drops it, and looks up a key, also on a phone', async () => {
    await using browser = await launchBrowser()
    const store = `sqlite:${join(directory.path, 'tills.db')}`
    await seed(store, [parked(MARKUP), parked(LONGEST), ...Array.from({ length: 10 }, (_, i) => parked(`bob ${i}`))])
    await using _shop = await joinMesh({ mesh: 'market', name: 'shop', store, modules: [tills], logLevel: 'error' })
    await using dashboard = await serveDashboard(':0', { mesh: 'market', act: true, intervalMs: 250 })
    const page = await openPage(browser, dashboard.url)
    await page.setViewportSize({ width: 375, height: 800 })
    await page.getByRole('link', { name: 'Entities' }).click()
    const [failures, lookUp] = [region(page, 'Failures of till'), region(page, 'Look up a key')]
    const repair = async (key: string, name: string): Promise<void> => {
      await failures.getByRole('listitem').filter({ hasText: key }).getByRole('button', { name }).click()
      await page.getByRole('dialog').getByRole('button', { name }).click()
    }
    await shows(failures, '1–10 of 12')
    await failures.getByRole('link', { name: SHOWN }).click()
    await shows(lookUp, '{ cents: 0 }')
    await shows(lookUp, 'timer:pay')
    await repair(SHOWN, 'Retry')
    await shows(lookUp, '{ cents: 5 }')

    await failures.getByRole('link', { name: 'Next' }).click()
    await shows(failures, LONGEST)
    expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true)
    await repair(LONGEST, 'Drop')
    await shows(failures, '10 parked')
    await shows(failures, 'bob 0')

    await tills.get('007').run(pay, 7)
    await lookUp.getByRole('textbox').fill('007')
    await page.keyboard.press('Enter')
    await shows(lookUp, '{ cents: 7 }')
    await shows(lookUp, 'No timers or sends')
    expect(await lookUp.textContent()).not.toContain('initial state')
    await lookUp.getByRole('textbox').fill('00')
    await page.keyboard.press('Enter')
    await shows(lookUp, 'No state is stored under this key')
  })

  test('lists keys by prefix and fields, a page at a time, and leads to their states', async () => {
    await using browser = await launchBrowser()
    const bookings = declareBookings()
    const store = `sqlite:${join(directory.path, 'bookings.db')}`
    await importStates(await opened(store), [...manyStates(250), [MARKUP, { status: `a, ${MARKUP}` }]])
    await using _shop = await joinMesh({ mesh: 'hotel', name: 'shop', store, modules: [bookings], logLevel: 'error' })
    await using dashboard = await serveDashboard(':0', { mesh: 'hotel', act: false, intervalMs: 250 })
    const page = await openPage(browser, dashboard.url)
    await page.setViewportSize({ width: 375, height: 800 })
    await page.getByRole('link', { name: 'Entities' }).click()
    const find = region(page, 'Find entities')
    const list = async (prefix: string, filters: string): Promise<void> => {
      await find.getByLabel('Prefix').fill(prefix)
      await find.getByLabel('Filters').fill(filters)
      await page.keyboard.press('Enter')
    }
    await shows(find, 'tenant, status, at')
    await list('key', 'status=unpaid, at>=10')
    await shows(find, 'key 10')
    expect(await find.getByRole('listitem').count()).toBe(20)
    await find.getByRole('link', { name: 'Next' }).click()
    await shows(find, 'key 90')
    expect(await find.getByRole('listitem').count()).toBe(4)
    await list('', 'at=soon')
    await shows(find, 'needs a number')

    await list('', `status=${JSON.stringify(`a, ${MARKUP}`)}`)
    await find.getByRole('link', { name: SHOWN }).click()
    await shows(region(page, 'Look up a key'), `a, ${SHOWN}`)
    expect(await page.locator('#markup').count()).toBe(0)
    expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true)
  })
})
