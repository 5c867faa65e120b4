import { expect, test } from 'vitest'
import { CI_TIERS, testFiles, tierOf } from '../../scripts/tests/tiers.ts'
import { readProjectFile } from './sources.ts'

/** A test claims a row of test/security.md with a `// Security: <attempt>` comment directly above it. */
const CLAIM = /^ *\/\/ Security: (.+)$(?=(?:\n *\/\/.*)*\n *(?:test|describe)\b(?!\.(?:skip|todo)\b))/gm

test('every attempt in test/security.md has a test in CI, and no test claims an undocumented attempt', () => {
  const tables = readProjectFile('test/security.md').matchAll(/^\|Attempt\|.*\n.*\n((?:\|.*\n)+)/gm)
  const attempts = [...tables].flatMap(([, rows = '']) => rows.match(/(?<=^\|)[^|]+/gm) ?? [])
  expect(attempts.length).toBeGreaterThan(15)
  expect(claimsOf(testFiles())).toEqual(new Set(attempts))
  expect(claimsOf(testFiles().filter((file) => CI_TIERS.includes(tierOf(file))))).toEqual(new Set(attempts))
})

function claimsOf(files: readonly string[]): Set<string | undefined> {
  return new Set(files.flatMap((file) => [...readProjectFile(file).matchAll(CLAIM)].map(([, attempt]) => attempt)))
}
