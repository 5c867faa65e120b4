// The tables that select tests, against this checkout.
import { expect, test } from 'vitest'
import { root } from '../../scripts/run-command.ts'
import { AREAS, READ_ALL_FILES, READ_ALL_SOURCES } from '../../scripts/tests/areas.ts'
import { listFiles } from '../../scripts/tests/checkout.ts'
import { guaranteeFiles } from '../../scripts/tests/ci-files.ts'
import { Inputs } from '../../scripts/tests/inputs.ts'
import { CI_TIERS, testFiles, tierOf } from '../../scripts/tests/tiers.ts'

const tests = testFiles()
const files = listFiles(root)
const inputs = new Inputs(root)
const areaParts = Object.values(AREAS).flatMap((area) => area.tests)
const outside = (parts: readonly string[]) => tests.filter((file) => !parts.some((part) => file.includes(part)))

test('every test file is in an area', () => {
  expect(outside(areaParts)).toEqual([])
})

test('every path in the tables of areas matches a file', () => {
  const parts = [...areaParts, ...READ_ALL_FILES, ...READ_ALL_SOURCES]
  expect(parts.filter((part) => !tests.some((file) => file.includes(part)))).toEqual([])
  const sources = Object.values(AREAS).flatMap((area) => area.sources ?? [])
  expect(sources.filter((source) => !files.some((file) => file.startsWith(source)))).toEqual([])
})

test('a test names each fixture and support file in a way that the selection sees', () => {
  const naming = outside(READ_ALL_FILES)
  const support = files.filter((file) => /^test\/.*(fixtures|support)\//.test(file) && !file.endsWith('.d.ts'))
  expect(support.filter((file) => inputs.affectedBy([file], naming).length === 0)).toEqual([])
})

test.each([
  ['durable/workflow/', 0.5],
  ['docs/guides/', 0.1],
])('a change to %s selects less than %d of the files', (folder, share) => {
  const changed = files.filter((file) => file.startsWith(folder) && !file.endsWith('/feature.ts'))
  const { length } = inputs.affectedBy(changed, tests)
  expect(length).toBeGreaterThan(0)
  expect(length).toBeLessThan(share * tests.length)
})

test("each guarantee's tests exist in a tier of CI", () => {
  const linked = guaranteeFiles(root)
  expect(linked.length).toBeGreaterThan(20)
  expect(linked.filter((file) => !tests.includes(file) || !CI_TIERS.includes(tierOf(file)))).toEqual([])
})
