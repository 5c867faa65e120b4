import type { Locator, Page } from 'playwright-core'

export const region = (page: Page, name: string): Locator => page.getByRole('region', { name, exact: true })

export const shows = async (within: Page | Locator, text: string | RegExp): Promise<void> =>
  await within.getByText(text).filter({ visible: true }).first().waitFor()

export async function search(page: Page, name: string): Promise<void> {
  await page.keyboard.press('/')
  await page.getByRole('dialog').getByRole('combobox').fill(name)
  await page.getByRole('option', { selected: true }).getByText(name, { exact: true }).waitFor()
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name, exact: true, level: 1 }).waitFor()
}
