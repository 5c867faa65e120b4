import { onTestFinished, test, vi } from 'vitest'
import { openNursery, run } from '../../../../index.ts'
import { addressIn } from '../../../cli/dashboard/support/client.ts'
import { openPage } from '../../../cli/dashboard/support/open-page.ts'
import { search, shows } from '../../../cli/dashboard/support/read-page.ts'
import { startGreenroom } from '../../../cli/support/greenroom.ts'
import { hasChromium, launchBrowser } from '../../../support/browser.ts'
import { deadline } from '../../../support/headroom.ts'
import { DASHBOARD_ADDRESS } from '../../../support/lines.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { OWNER, startHost } from './support/hosts.ts'
import { captureLog, checkOut, importShop, shopFiles, write } from './support/projects.ts'

vi.setConfig({ testTimeout: deadline(180_000) })

useRuntimeDir()

test.skipIf(!hasChromium)('the dashboard shows a difference until it is fixed', async () => {
  const files = shopFiles()
  captureLog()
  const { price } = await importShop(checkOut(files))
  const there = checkOut({ ...files, 'lib/tax.js': 'export const tax = 1' })
  const browser = await launchBrowser()
  onTestFinished(async () => await browser.close())
  await run(async () => {
    await using _alpha = await startHost('alpha', there)
    await openNursery((nursery) => nursery.runInActor({ name: 'till', on: 'alpha' }, price))
    await using command = await startGreenroom('watch', '--web', '--mesh', OWNER.mesh, '--interval', '250ms')
    const page = await openPage(browser, addressIn(await command.waitForLine(DASHBOARD_ADDRESS)))
    await shows(page, /Stale code on alpha: .* in shop\/lib\/tax.js/)
    await search(page, 'alpha')
    await shows(page, 'Stale code on alpha')
    write(there, files)
    await page.getByText('Stale code on alpha').waitFor({ state: 'detached' })
  }, OWNER)
})
