import { join } from 'node:path'
import { expect, test } from 'vitest'
import { serveDashboard } from '../../../cli/dashboard/server.ts'
import { joinMesh } from '../../../index.ts'
import { DAY, declare, hang, until } from '../../durable/workflow/support.ts'
import { hasChromium, launchBrowser } from '../../support/browser.ts'
import { deadline } from '../../support/headroom.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { tills } from '../../telemetry/fixtures/tills.ts'
import { Client } from './support/client.ts'
import { openPage } from './support/open-page.ts'
import { region, shows } from './support/read-page.ts'

const troupe = new URL('../fixtures/troupe.ts', import.meta.url)
const MARKUP = '<i id="markup">Zoë</i>'
const directory = useRuntimeDir()

test.skipIf(!hasChromium)(
  "draws a run's tree live, as text, cancels it, and shows the queues",
  { timeout: deadline(120_000) },
  async () => {
    const ship = declare('ship', (flow) => flow.step('drive', () => hang()))
    const order = declare(
      'order',
      async (flow) => {
        await flow.step('check', () => Promise.reject(new Error(MARKUP)), { attempts: 1 }).catch(() => {})
        await flow.receive('approval')
        await flow.nursery('parcels', (nursery) => Promise.all([MARKUP, 'p2'].map((name) => nursery.start(name, ship))))
      },
      { limits: { by: () => MARKUP, atOnce: 1 } },
    )
    await using browser = await launchBrowser()
    const store = `sqlite:${join(directory.path, 'shop.db')}`
    await using _shop = await joinMesh({
      mesh: 'market',
      name: 'shop',
      store,
      modules: [order, ship],
      logLevel: 'error',
    })
    await using dashboard = await serveDashboard(':0', { mesh: 'market', act: true, intervalMs: 250 })
    const run = order.get(MARKUP)
    await run.start()
    const page = await openPage(browser, dashboard.url)
    await page.getByRole('link', { name: 'Runs' }).click()
    await page.getByRole('link', { name: 'Zoë' }).click()
    const tree = page.getByRole('region', { name: 'Run', exact: true })
    const row = (text: string) => tree.getByRole('listitem').filter({ hasText: text }).first()
    await shows(row('check'), `Error: ${MARKUP}`)
    await shows(row('approval'), 'waiting')

    await run.signal('approval')
    await shows(row('drive'), 'running')
    expect(await page.locator('#markup').count()).toBe(0)
    await page.setViewportSize({ width: 375, height: 700 })
    expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true)
    await tree.getByRole('button', { name: 'Cancel' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Cancel' }).click()
    await until(run, 'cancelled')
    await shows(row('drive'), 'cancelled')

    await order.pause(MARKUP)
    await ship.pause()
    for (const key of 'abc') await order.get(key).start()
    const queues = page.getByRole('region', { name: 'Queues' })
    await shows(queues.getByRole('cell', { name: '3', exact: true }), '3')
    await shows(queues, 'Zoë</i>')
    expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true)
  },
)

test.skipIf(!hasChromium)(
  'counts failed and stuck runs on the first tab, and opens values and finished children with a click',
  { timeout: deadline(120_000) },
  async () => {
    const ship = declare('ship', async (flow) => {
      await flow.step('drive', () => ({ driver: MARKUP }))
    })
    const order = declare('order', async (flow, _cart: object) => {
      if (flow.key === 'overlap') await Promise.all([flow.receive('a'), flow.receive('b')])
      for (const text of ['short', 'long'.repeat(5_000)]) await flow.step('page', () => text)
      await flow.nursery('parcels', (nursery) => Promise.all(['p1', 'p2'].map((name) => nursery.start(name, ship))))
      throw new Error('no stock')
    })
    await using browser = await launchBrowser()
    await using _shop = await joinMesh({ mesh: 'market', store: 'memory:', modules: [order, ship], logLevel: 'silent' })
    await using dashboard = await serveDashboard(':0', { mesh: 'market', act: false, intervalMs: 250 })
    for (const key of ['first', 'second', 'overlap']) await order.get(key).start({ user: 'ada', password: 'hunter2' })
    const page = await openPage(browser, dashboard.url)
    await shows(page.getByRole('region', { name: 'Failed and stuck runs' }), '2 failed, 1 stuck')
    await page.getByRole('link', { name: 'order: 2 failed' }).click()
    await page.getByRole('link', { name: 'first' }).click()

    const tree = page.getByRole('region', { name: 'Run', exact: true })
    const row = (text: string) => tree.getByRole('listitem').filter({ hasText: text }).first()
    await shows(row('p2'), 'done')
    expect(await tree.textContent()).not.toMatch(/drive|'ada'/)
    await row('p1').getByRole('button', { name: 'steps' }).click()
    for (const name of ['first', 'page#2', 'drive']) await row(name).getByRole('button', { name: 'values' }).click()
    await shows(row('first'), "{ user: 'ada', password: [hidden] }")
    await shows(row('page#2'), 'result (cut)')
    await shows(row('drive'), MARKUP)
    await page.setViewportSize({ width: 375, height: 700 })
    expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true)
  },
)

test.skipIf(!hasChromium)(
  'finds runs by a search, offers only the acts that can work, and says when their worker is gone',
  { timeout: deadline(120_000) },
  async () => {
    let isBroken = true
    const charge = (): void => {
      if (isBroken) throw new Error('no bank')
    }
    const order = declare('order', async (flow) => {
      if (flow.key === 'asks') await flow.receive('approval')
      try {
        await flow.step('charge', charge, flow.key === 'backs-off' ? { attempts: 5, delayMs: DAY } : { attempts: 1 })
      } catch (error) {
        if (flow.key === 'refunded') await flow.step('refund', () => {})
        throw error
      }
    })
    await using browser = await launchBrowser()
    await using root = await startProgram(troupe, { args: ['market', '1', 'rex'], env: { TROUPE_PROFILE: 'lan' } })
    await root.waitForLine('is ready')
    await using dashboard = await serveDashboard(':0', { mesh: 'market', act: true, intervalMs: 250 })
    const page = await openPage(browser, dashboard.url)
    const tree = region(page, 'Run')
    const find = async (text: string, result: string): Promise<void> => {
      await page.keyboard.press('/')
      await page.getByRole('dialog').getByRole('combobox').fill(text)
      await page.getByRole('option', { selected: true, name: `${result} Runs` }).waitFor()
      await page.keyboard.press('Enter')
    }
    const acts = async (): Promise<string[]> => await tree.locator('.repairs > button').allTextContents()
    {
      await using _worker = await joinMesh({ mesh: 'market', profile: 'lan', modules: [order], logLevel: 'silent' })
      for (const key of ['asks', 'backs-off', 'declined', 'refunded']) await order.get(key).start()
      await page.getByRole('link', { name: 'Runs' }).waitFor()
      await find('order', 'order')
      await shows(region(page, 'Runs'), 'declined')

      await find('asks', 'order asks')
      await shows(tree, 'approval')
      expect(await acts()).toEqual(['Cancel', 'Kill'])
      await find('refu', 'order refunded')
      await shows(tree, "No retry: it has run 'refund#1' after its failure")
      expect(await acts()).toEqual([])
      expect(await tree.textContent()).not.toContain('--')
      const stale = await new Client(dashboard.url).send('POST /runs/steer', {
        act: 'retry',
        workflow: 'order',
        key: 'asks',
      })
      expect(stale).toMatchObject({ status: 409, text: expect.not.stringContaining('--') })

      isBroken = false
      for (const key of ['backs-off', 'declined']) {
        await find(key, `order ${key}`)
        await shows(tree, key)
        await tree.getByRole('button', { name: 'Retry' }).click()
        await page.getByRole('dialog').getByRole('button', { name: 'Retry' }).click()
        await until(order.get(key), 'done')
      }
    }
    await shows(page, 'No actor serves the workflow order')
    await page.keyboard.press('2')
    await page.reload()
    await page.getByRole('link', { name: 'Runs' }).click()
    await shows(page.getByRole('alert'), '1 waiting, 2 done, 1 failed')

    // A replica of another kind now does the counting.
    await using _other = await joinMesh({ mesh: 'market', profile: 'lan', modules: [tills], logLevel: 'silent' })
    await page.getByRole('link', { name: 'Entities' }).waitFor()
    await page.reload()
    await shows(page.getByRole('alert'), '1 waiting, 2 done, 1 failed')
  },
)
