import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import type { MeshObserver } from '../../../../observe.ts'
import { eventually } from '../../../support/eventually.ts'
import { region, search, shows } from './read-page.ts'

/** Kills a supervised actor, reloads its page, and expects its name, its parent, the cause and a way to its successor. */
export async function followRestart(page: Page, observer: MeshObserver, name: string, parent: string): Promise<void> {
  const find = async () => (await observer.members()).find((member) => member.name === name)
  const first = (await find())!
  await search(page, name)
  expect(page.url()).toContain(first.id)
  await observer.kill(first, { reason: 'a drill' })
  await eventually('the restart', async () => ((await find()) ?? first).id !== first.id)
  await page.reload()
  await page.getByRole('heading', { name, exact: true, level: 1 }).waitFor()
  await shows(page.getByRole('navigation', { name: 'Ancestors' }), parent)
  await shows(region(page, 'Why it ended'), 'a drill')
  expect(await page.getByRole('main').textContent()).not.toContain('check the name')
  await page.getByRole('link', { name: `Open the running ${name}` }).click()
  await region(page, 'Functions').waitFor()
  expect(page.url()).toContain((await find())!.id)

  await page.evaluate(`location.hash = '#/actor?id=${name}x'`)
  await page.getByRole('heading', { name: 'No such actor' }).waitFor()
  expect(await page.getByRole('main').textContent()).not.toContain('killed')
}
