import type { Browser, Page } from 'playwright-core'
import { expect, onTestFinished } from 'vitest'
import { deadline } from '../../../support/headroom.ts'

/** Opens a page in a fresh profile. The test fails if the page throws or violates its security policy. */
export async function openPage(browser: Browser, url: string): Promise<Page> {
  const context = await browser.newContext({ reducedMotion: 'reduce' })
  // A history entry that comes after its live event appears only with the next refresh, 15 s later.
  context.setDefaultTimeout(deadline(45_000))
  const problems: string[] = []
  context.on('weberror', (error) => problems.push(String(error.error().stack)))
  context.on('console', (message) => {
    if (message.type() === 'error' && !message.text().startsWith('Failed to load')) problems.push(message.text())
  })
  onTestFinished(async () => {
    await context.close()
    expect(problems).toEqual([])
  })
  const page = await context.newPage()
  await page.goto(url)
  return page
}
