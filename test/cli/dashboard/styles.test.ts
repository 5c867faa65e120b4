import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { buildDashboardPage } from '../../../scripts/dashboard-page.ts'

test("the dashboard's page has every style sheet, also those of features", async () => {
  const folder = join(import.meta.dirname, '../../../cli')
  const sheets = globSync('**/*.css', { cwd: folder })
  const built = (await buildDashboardPage()).get('page.css')!
  expect(sheets).not.toEqual([])
  expect(sheets.filter((sheet) => !built.includes(readFileSync(join(folder, sheet), 'utf8')))).toEqual([])
})
