import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const LIST_LOADED = fileURLToPath(new URL('fixtures/list-loaded.ts', import.meta.url))

test('--help loads neither the library nor any package but its two parsers', () => {
  const printed = execFileSync(process.execPath, [LIST_LOADED], { encoding: 'utf8' })
  const loaded = JSON.parse(printed.trimEnd().split('\n').at(-1)!) as string[]
  expect(printed).toMatch(/Inspect a mesh:[^]*\n {2}why [^]*Call and control actors:[^]*\n {2}chaos [^]*Debug actors:/)
  expect(new Set(loaded.flatMap((url) => /node_modules\/([^/]+)/.exec(url)?.[1] ?? []))).toEqual(
    new Set(['commander', 'parse-duration']),
  )
  expect(loaded.filter((url) => /\/(index\.ts$|nursery\/|commands\/|cli\/demo\/)/.test(url))).toEqual([])
})
