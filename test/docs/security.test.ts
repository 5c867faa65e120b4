import { expect, test } from 'vitest'
import { evidence } from './security-evidence.ts'
import { readProjectFile } from './sources.ts'

test('docs/security.md has a test for each attempt', () => {
  const tables = readProjectFile('docs/security.md').matchAll(/^\| Attempt .*\n.*\n((?:\|.*\n)+)/gm)
  const attempts = [...tables].flatMap(([, rows = '']) => rows.match(/(?<=^\| )[^|]+(?= \|)/gm) ?? [])
  expect(attempts.length).toBeGreaterThan(15)
  expect(attempts).toEqual(Object.keys(evidence))
})

test.each(Object.values(evidence))('%s has the test: %s', (file, title) => {
  expect(readProjectFile(file)).toContain(title)
})
