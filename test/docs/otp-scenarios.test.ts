import { globSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

/** The number of tests in OTP's supervisor suite. */
const SCENARIOS = 93

const page = readFileSync(new URL('otp-scenarios.md', import.meta.url), 'utf8')
const folder = new URL('../nursery/', import.meta.url)
const sources = globSync(['**/*.test.ts', '**/*-suites.ts'], { cwd: folder })
  .map((file) => readFileSync(new URL(file, folder), 'utf8'))
  .join('\n')
const covered = [...page.matchAll(/^\| (.+) \| holds.* \| `(.+)` \|$/gm)].map(([, scenario, title]) => ({
  scenario,
  title: title!,
}))

test('the table lists each OTP scenario once', () => {
  const names = [...page.matchAll(/^\| ([^|]+) \|/gm)].flatMap(([, cell = '']) => cell.match(/`[a-z0-9_]+`/g) ?? [])
  expect(names.length).toBe(new Set(names).size)
  expect(names).toHaveLength(SCENARIOS)
})

test.each(covered)('the table names an existing test for $scenario', ({ title }) => {
  expect(sources).toContain(title)
})
