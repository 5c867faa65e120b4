import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { serveDashboard } from '../../../cli/dashboard/server.ts'
import { joinAsLaptop, startHost } from '../../features/code/support/shipping.ts'
import { ShopProject } from '../../deploy/support.ts'
import { hasChromium, launchBrowser } from '../../support/browser.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { startInProcess } from '../support/greenroom.ts'
import { openPage } from './support/open-page.ts'
import { region, shows } from './support/read-page.ts'

const MARKUP = '<i id="markup">no till</i>'

async function command(...args: string[]): Promise<string> {
  const running = startInProcess(...args)
  await running.waitForExit(60_000)
  return running.stdout.join('\n')
}

describe.skipIf(!hasChromium)('deployments in the dashboard', { timeout: deadline(180_000) }, () => {
  const directory = useRuntimeDir()

  test("shows each host's version, state and error as text, and keeps a deployment whose hosts are away", async () => {
    await using browser = await launchBrowser()
    await using alpha = await startHost(directory.path, 'alpha', { history: true })
    const startBeta = async () => await startHost(directory.path, 'beta', { join: [alpha.address] })
    await using beta = await startBeta()
    await using _laptop = await joinAsLaptop(directory.path, [alpha, beta])
    await using dashboard = await serveDashboard(':0', { mesh: 'market', act: false, intervalMs: 1_000 })
    const page = await openPage(browser, dashboard.url)
    await page.getByRole('link', { name: 'Deployments' }).click()
    await shows(page, 'No deployments')

    const project = new ShopProject(directory.path)
    await command('deploy', project.write('one'), '--on', 'alpha', 'beta', '--group', 'shops', '--trial', '0')
    const card = region(page, 'Deployment shop')
    const on = (host: string) => card.getByRole('listitem').filter({ hasText: new RegExp(`^${host}`) })
    await shows(card, 'current on 2 of 2 hosts')
    const version = (await on('alpha').locator('code').textContent())!
    expect(await command('deployments')).toContain(version)
    await on('alpha').getByRole('link', { name: /calls/ }).click()
    await shows(page, `Shipped code${version}`)
    await page.keyboard.press('3')
    await region(page, 'service shops').waitFor()
    expect(await page.getByRole('region', { name: /greenroom:/ }).count()).toBe(0)

    await page.keyboard.press('5')
    await beta[Symbol.asyncDispose]()
    await shows(on('beta'), 'away')
    const fault = join(directory.path, 'fault')
    const top = `if ((await import('node:fs')).existsSync('${fault}')) throw new Error('${MARKUP}')`
    await command('deploy', project.write('two', { top }), '--on', 'alpha')
    // The name is ambiguous until the laptop has heard of the old actor's end.
    await eventually('describe shows the version', async () => {
      expect(await command('describe', 'shop')).toMatch(/shipped code +[\da-f]{12}\n/)
      return true
    })
    writeFileSync(fault, '')
    await command('kill', 'shop')
    await shows(on('alpha'), MARKUP)
    expect(await page.locator('#markup').count()).toBe(0)
    await using betaAgain = await startBeta()
    await shows(on('beta'), 'running, behind')
    await shows(on('beta'), version)
    rmSync(fault)

    await page.keyboard.press('4')
    await shows(page, new RegExp(`sent code version ${version} to alpha`))
    await shows(page, new RegExp(`deployed shop in version \\w{12} on alpha, replacing version ${version}`))
    await page.keyboard.press('5')
    await Promise.all([alpha, betaAgain].map(async (host) => await host[Symbol.asyncDispose]()))
    for (const host of ['alpha', 'beta']) await shows(on(host), 'away')
  })

  test('follows a rollout through its trial, and explains its revert until the next one', async () => {
    await using browser = await launchBrowser()
    await using alpha = await startHost(directory.path, 'alpha', { history: true })
    await using beta = await startHost(directory.path, 'beta', { join: [alpha.address] })
    await using gamma = await startHost(directory.path, 'gamma', { join: [alpha.address] })
    await using _laptop = await joinAsLaptop(directory.path, [alpha, beta, gamma])
    await using dashboard = await serveDashboard(':0', { mesh: 'market', act: false, intervalMs: 1_000 })
    const page = await openPage(browser, dashboard.url)
    await page.getByRole('link', { name: 'Deployments' }).click()
    const card = region(page, 'Deployment shop')
    const on = (host: string) => card.getByRole('listitem').filter({ hasText: new RegExp(`^${host}`) })

    const project = new ShopProject(directory.path)
    await command('deploy', project.write('one'), '--on', 'name=*a', '--keep', '2', '--trial', '0', '--env', 'KEY=hush')
    await shows(on('gamma'), 'spare')
    await shows(card, 'current on 2 of 2 hosts')
    await shows(card, 'kept by --keep 2 --on name=*a')

    const fault = join(directory.path, 'fault')
    const top = `setInterval(() => { if (process.getBuiltinModule('fs').existsSync('${fault}')) throw new Error('${MARKUP}') }, 100)`
    const deploying = command('deploy', project.write('two', { top }), '--trial', '50s', '--revert')
    await shows(card, /release 2 .* is rolling out: on 1 of 2 hosts, [\d.]+ s of trial left/)
    await shows(on('alpha'), 'running, on trial')
    await shows(on('beta'), 'running, waiting')
    writeFileSync(fault, '')
    expect(await deploying).not.toContain(MARKUP)
    await shows(card, `failed on alpha and was reverted: Error: ${MARKUP}`)
    expect(await page.locator('#markup').count()).toBe(0)
    await page.keyboard.press('4')
    await shows(page, /alpha reverted shop to version \w{12}: version \w{12} failed its trial on alpha/)

    expect(await command('releases', 'shop')).toMatch(/ 2 +\w{12} +failed .*\n.* 1 +\w{12} +passed +alpha, beta .* KEY/)
    expect(await command('releases', '--json')).not.toContain('hush')
    expect(await command('why', 'shop')).toMatch(/^shop was reverted, because .* on alpha: .*no till.*\n.*shop.ts:2/)
    await command('deploy', project.write('three'), '--trial', '0')
    expect(await command('why', 'shop')).toMatch(/^shop \(\w+\) has ended/)
  })
})
