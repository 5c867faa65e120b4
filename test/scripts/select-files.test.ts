import { expect, test } from 'vitest'
import { selectFiles } from '../../scripts/tests/select-files.ts'
import { TIERS } from '../../scripts/tests/tiers.ts'

const QUICK = 'test/durable/entity.test.ts'
const RELEASE = 'test/web/entity.release.test.ts'
const OTHER = 'test/rpc/calls.process.test.ts'
const FILES = [QUICK, RELEASE, OTHER]
const ALL = { tiers: TIERS, areas: [], parts: [] }

test('tiers narrow a selection, and areas and parts of paths add up', () => {
  expect(selectFiles(FILES, ALL)).toEqual(FILES)
  expect(selectFiles(FILES, { ...ALL, tiers: ['quick', 'process'] })).toEqual([QUICK, OTHER])
  expect(selectFiles(FILES, { ...ALL, areas: ['entities'] })).toEqual([QUICK, RELEASE])
  expect(selectFiles(FILES, { ...ALL, areas: ['entities'], tiers: ['quick'] })).toEqual([QUICK])
  expect(selectFiles(FILES, { ...ALL, areas: ['calls'], parts: ['web'] })).toEqual([RELEASE, OTHER])
})

test('a misspelt area or path is an error, not a shorter run', () => {
  expect(() => selectFiles(FILES, { ...ALL, areas: ['entity'] })).toThrow('no area named entity: choose from entities,')
  expect(() => selectFiles(FILES, { ...ALL, parts: ['web', 'test/rcp'] })).toThrow('No test file has test/rcp')
})
