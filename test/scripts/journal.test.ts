import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Journal } from '../../scripts/tests/journal.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

const directory = useRuntimeDir()

test('a file counts as passed only until a later run takes it up again', () => {
  const path = join(directory.path, 'cache', 'passed-tests.txt')
  const journal = new Journal(path)
  expect(journal.passedFiles()).toEqual(new Set())
  journal.markPending(['a.test.ts', 'b.test.ts', 'c.test.ts'])
  journal.markPassed('a.test.ts')
  journal.markPassed('b.test.ts')
  journal.markPending(['b.test.ts'])
  expect(new Journal(path).passedFiles()).toEqual(new Set(['a.test.ts']))
})
