// Long: it waits for real elections, and for hosts to give up on a lost owner.
// `TEST_SCREENSHOTS=folder` keeps pictures of the page.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { hasChromium } from '../../support/browser.ts'
import { deadline } from '../../support/headroom.ts'
import { DASHBOARD_ADDRESS, ROOT_IS_UP } from '../../support/lines.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import type { Program } from '../../support/program.ts'
import { addressIn } from '../dashboard/support/client.ts'
import { openPage } from '../dashboard/support/open-page.ts'
import { region, shows } from '../dashboard/support/read-page.ts'
import { Stage, STEP_MS } from './support/stage.ts'

const LONG = { timeout: deadline(600_000) }

async function takePicture(page: Page, name: string): Promise<void> {
  const folder = process.env['TEST_SCREENSHOTS']
  if (folder !== undefined) await page.screenshot({ path: join(folder, `demo-${name}.png`) })
}

/** Waits until the page shows that the shop serves calls on each of these machines. */
async function showsWork(page: Page, ...names: string[]): Promise<void> {
  for (const name of names)
    await shows(region(page, `Root ${name}`).getByRole('listitem').filter({ hasText: 'demo:catalogue' }), /^\d{2,}\/s$/)
}

async function arbiterOn(page: Page): Promise<string> {
  const name = region(page, 'Arbiter').getByText(/alpha|beta|gamma/)
  return (await name.innerText()).trim()
}

async function startDemo(stage: Stage, ...hosts: string[]): Promise<Program> {
  const demo = await stage.start('laptop', ['demo'])
  for (const name of hosts) await demo.waitForLine(`${name} takes part`, STEP_MS)
  return demo
}

async function addressOf(demo: Program): Promise<string> {
  return addressIn(await demo.waitForLine(DASHBOARD_ADDRESS, STEP_MS))
}

async function interrupt(demo: Program): Promise<void> {
  demo.kill('SIGINT')
  expect((await demo.waitForExit(STEP_MS)).code, `stderr: ${demo.stderr.join('\n')}`).toBe(130)
}

async function untilOnly(stage: Stage, names: string[], pids: number[]): Promise<void> {
  await pollSlowly(`only ${pids.join()} run`, () => stage.pids(...names).join() === pids.join(), STEP_MS)
}

describe.skipIf(!hasChromium || whyNoNetwork() !== undefined)('greenroom demo, installed', () => {
  test('shows each machine by name, the election after a pulled plug, and the work that goes on', LONG, async () => {
    const stage = await Stage.open('alpha', 'beta', 'gamma')
    const alpha = await stage.up('alpha', ['--allow-code'])
    await stage.inviteAll('alpha')
    const beta = await stage.up('beta', ['--allow-code'])
    const demo = await startDemo(stage, 'alpha', 'beta')
    await using browser = await stage.launchBrowser()
    const page = await openPage(browser, await addressOf(demo))
    await page.setViewportSize({ width: 1_440, height: 900 })
    await page.emulateMedia({ colorScheme: 'dark' })
    const gamma = await stage.start('gamma', [], stage.fixture('unnamed-host'))
    await gamma.waitForLine(ROOT_IS_UP, STEP_MS)
    await demo.waitForLine('gamma takes part', 15_000)
    await showsWork(page, 'alpha', 'beta', 'gamma')
    expect(await page.getByRole('button', { name: 'Kill' }).count()).toBe(0)
    await takePicture(page, '1-before')

    const roots = new Map(Object.entries({ alpha, beta, gamma }))
    const arbiter = await arbiterOn(page)
    const others = [...roots.keys()].filter((name) => name !== arbiter)
    const successor = `(${others.join('|')})`
    const hall = await openPage(browser, `${await addressOf(demo)}/stage`)
    const news = hall.getByRole('status', { name: 'News' })
    await hall.locator('svg .connection').nth(5).waitFor({ state: 'attached' })
    stage.plug(arbiter, 'down')
    const loss = shows(news, `${arbiter} is gone`)
    await Promise.all([loss, shows(region(page, 'Mesh'), /^(silent|suspect|gone)$/)])
    await takePicture(page, '2-during')
    await shows(region(page, 'Arbiter'), new RegExp(successor))
    await shows(region(page, 'Latest events'), new RegExp(`^${successor} is the arbiter`))
    await takePicture(page, '3-elected')
    await shows(page.getByRole('region', { name: new RegExp(`^Root ${successor}`) }), 'demo:receipts')
    await untilOnly(stage, [arbiter], [roots.get(arbiter)!.pid])
    await showsWork(page, ...others)
    await takePicture(page, '4-after')

    // Of the two that are left, the arbiter is the only elector.
    const second = await arbiterOn(page)
    stage.plug(second, 'down')
    await shows(hall.getByRole('alert'), new RegExp(`'${second}'.* missing.*greenroom arbiter --reset`))
    await takePicture(hall, '4-waiting')
    stage.plug(second, 'up')
    await shows(region(page, 'Arbiter'), new RegExp(successor))
    await showsWork(page, second)

    stage.plug(arbiter, 'up')
    await shows(news, `${arbiter} is back`)
    expect(await hall.locator('.bad, .banner').count()).toBe(0)
    await showsWork(page, arbiter)
    await takePicture(page, '5-back')
    await interrupt(demo)
    for (const [name, { pid }] of roots) await untilOnly(stage, [name], [pid])
    expect(readdirSync(stage.folder('laptop'))).toEqual([])
  })

  test('disturbs no deployment and no other demo, and leaves nothing after a kill or a pulled plug', LONG, async () => {
    const stage = await Stage.open('alpha')
    await stage.up('alpha', ['--allow-code'])
    await stage.inviteAll('alpha')
    await stage.greenroom(
      'laptop',
      'deploy',
      stage.fixture('real-shop'),
      '--name',
      'catalogue',
      '--on',
      'alpha',
      '--group',
      'catalogue',
    )
    const sell = async (): Promise<string> => await stage.greenroom('alpha', 'call', 'catalogue', 'shop#sell')
    expect(await sell()).toBe('1')
    const withoutDemo = stage.pids('alpha')

    const first = await startDemo(stage, 'alpha')
    const withFirst = stage.pids('alpha')
    const second = await startDemo(stage, 'alpha')
    const actors = async (): Promise<string> => await stage.greenroom('alpha', 'actors', '--json')
    const hasTwoGroups = async (): Promise<boolean> => new Set((await actors()).match(/demo:catalogue:\w+/g)).size === 2
    await pollSlowly('each demo has a catalogue of its own', hasTwoGroups, STEP_MS)
    expect(await sell()).toBe('2')
    second.kill('SIGKILL')
    await untilOnly(stage, ['alpha'], withFirst)

    stage.plug('laptop', 'down')
    await untilOnly(stage, ['alpha'], withoutDemo)
    await interrupt(first)
    expect(await sell()).toBe('3')
  })

  test('names the cure for each host that takes no part, and takes a host in once it has granted', LONG, async () => {
    const stage = await Stage.open('open', 'closed', 'guarded')
    const closed = await stage.up('closed', [])
    await stage.inviteAll('closed')
    const local = await startDemo(stage)
    await local.waitForLine(/^closed takes no part.*--allow-code/, STEP_MS)
    await local.waitForLine('no display', STEP_MS)
    await interrupt(local)

    await stage.up('open', ['--allow-code'])
    const guarded = await stage.up('guarded', ['--allow-code', '--grants', 'required'])
    const demo = await startDemo(stage, 'open')
    await demo.waitForLine(/^closed takes no part.*--allow-code/, STEP_MS)
    const refusal = await demo.waitForLine(/^guarded takes no part.*greenroom grant/, STEP_MS)
    const [id] = /12D3KooW\w+/.exec(await stage.greenroom('laptop', 'can'))!
    const cure = /'greenroom (grant .+?)'/.exec(refusal)![1]!.replace('ID', id)
    const grant = await stage.greenroom('guarded', ...cure.split(' '))
    await stage.greenroom('laptop', 'grant', '--accept', grant)
    await demo.waitForLine('guarded takes part', STEP_MS)
    await using browser = await stage.launchBrowser()
    const page = await openPage(browser, await addressOf(demo))
    await showsWork(page, 'open', 'guarded')
    await page.keyboard.press('8')
    // Every pair of the four roots is connected.
    await page.locator('svg .connection').nth(5).waitFor({ state: 'attached' })
    expect(stage.pids('closed')).toEqual([closed.pid])

    guarded.kill('SIGTERM')
    await untilOnly(stage, ['guarded'], [])
    await interrupt(demo)
  })

  test.each(['SIGINT', 'SIGKILL'] as const)(
    'plays locally without a mesh, and leaves nothing after %s',
    LONG,
    async (signal) => {
      const stage = await Stage.open()
      await using browser = await stage.launchBrowser()
      const opened = join(stage.machines.directory, 'opened')
      stage.opener = `${opened}.sh`
      writeFileSync(opened, '')
      writeFileSync(stage.opener, `#!/bin/sh\necho "$1" > ${opened}\n`, { mode: 0o700 })
      const demo = await startDemo(stage)
      const url = await pollSlowly('a browser is opened', () => readFileSync(opened, 'utf8').trim(), STEP_MS)
      const page = await openPage(browser, url)
      await region(page, 'Stage').getByRole('button', { name: 'Kill the arbiter' }).waitFor()
      await page.keyboard.press('1')
      await showsWork(page, 'lyric', 'odeon', 'rex', 'roxy')
      await takePicture(page, 'local')
      await browser.close()
      demo.kill(signal)
      await untilOnly(stage, ['laptop'], [])
      expect(readdirSync(stage.folder('laptop'))).toEqual([])
      expect(readdirSync(stage.machines.env(stage.host('laptop'))['XDG_RUNTIME_DIR']!)).toEqual([])
    },
  )
})
