import { globSync } from 'node:fs'
import { expect, test } from 'vitest'
import { readProjectFile } from './sources.ts'

/** A test claims a row of docs/operations/security.md with a `// Security: <attempt>` comment directly above it. */
const CLAIM = /^ *\/\/ Security: (.+)$(?=(?:\n *\/\/.*)*\n *(?:test|describe)\b(?!\.(?:skip|todo)\b))/gm

test('every attempt in docs/operations/security.md has a test, and no test claims an undocumented attempt', () => {
  const tables = readProjectFile('docs/operations/security.md').matchAll(/^\|Attempt\|.*\n.*\n((?:\|.*\n)+)/gm)
  const attempts = [...tables].flatMap(([, rows = '']) => rows.match(/(?<=^\|)[^|]+/gm) ?? [])
  const claimed = globSync('test/**/*.test.ts', { cwd: new URL('../..', import.meta.url) }).flatMap((file) =>
    [...readProjectFile(file).matchAll(CLAIM)].map(([, attempt]) => attempt),
  )
  expect(attempts.length).toBeGreaterThan(15)
  expect(new Set(claimed)).toEqual(new Set(attempts))
})
