import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { changedSince } from '../../scripts/tests/checkout.ts'
import { Inputs } from '../../scripts/tests/inputs.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { commit, write } from './support.ts'

const directory = useRuntimeDir()

const OWN = 'test/durable/own.test.ts'
const IMPORTS = 'test/rpc/imports.test.ts'
const STARTS = 'test/rpc/starts.test.ts'
const READS = 'test/node/reads.test.ts'
const ECOSYSTEM = 'test/package/other.ecosystem.test.ts'
const TESTS = [OWN, IMPORTS, STARTS, READS, ECOSYSTEM]

const PROJECT = {
  [OWN]: 'new URL(`fixtures/${name}.sql`, import.meta.url)',
  [IMPORTS]: "import { a } from '../hosts/support/a.ts'\nimport '../../index.ts'\n// An entity: docs/unread.txt",
  [STARTS]: "new URL('./fixtures/program.ts', import.meta.url)",
  [READS]: "read('docs/one.txt'); page('guides/two.txt'); join(root, 'examples', name); import('../../bench/a.ts')",
  [ECOSYSTEM]: '',
  'test/hosts/support/a.ts': "export * from './b.ts'",
  'test/hosts/support/b.ts': "import '../../../web/a.ts'",
  'test/rpc/fixtures/program.ts': "import { entity } from 'greenroom'",
  'test/support/file-setup.ts': "import './setup-part.ts'",
  'index.ts': "export * from './durable/a.ts'",
  'durable/a.ts': "import '../patterns/used.ts'",
  'web/a.ts': '',
  '.gitignore': 'dist/',
}

/** The tests that a change selects. Before and after its commit, these must be the ones that lose their pass. */
function affectedBy(change: (folder: string) => void): string[] {
  const folder = directory.path
  commit(folder, PROJECT)
  const before = new Inputs(folder).fingerprints(TESTS)
  const since = (revision: string): string[] => {
    const changed = changedSince(folder, revision)
    return new Inputs(folder, changed).affectedBy(changed, TESTS)
  }
  change(folder)
  const after = new Inputs(folder).fingerprints(TESTS)
  const voided = TESTS.filter((file) => after[file] !== before[file])
  expect(since('HEAD')).toEqual(voided)
  commit(folder)
  expect(since('HEAD~')).toEqual(voided)
  expect(new Inputs(folder).fingerprints(TESTS)).toEqual(after)
  return voided
}

test.each([
  ['rpc/a.ts', [OWN, IMPORTS, STARTS, READS]],
  ['nursery/a.ts', TESTS],
  ['package.json', TESTS],
  ['in-no-area/a.ts', TESTS],
  ['package-lock.json', TESTS],
  ['durable/feature.ts', TESTS],
  ['test/support/setup-part.ts', TESTS],
  [OWN, [OWN]],
  ['durable/a.ts', [OWN, STARTS]],
  ['durable/new.ts', [OWN, STARTS]],
  ['patterns/used.ts', [OWN, STARTS]],
  ['patterns/unused.ts', []],
  ['web/other.ts', [IMPORTS]],
  ['test/hosts/support/b.ts', [IMPORTS]],
  ['test/rpc/fixtures/program.ts', [STARTS]],
  ['test/durable/fixtures/any.sql', [OWN]],
  ['docs/one.txt', [READS]],
  ['docs/guides/two.txt', [READS]],
  ['examples/any.ts', [READS]],
  ['bench/a.ts', [READS]],
  ['docs/unread.txt', []],
  ['dist/index.js', []],
])('writing %s affects %j', (path, expected) => {
  expect(affectedBy((folder) => write(folder, { [path]: 'changed' }))).toEqual(expected)
})

test('a deleted file affects the tests that still name it', () => {
  expect(affectedBy((folder) => rmSync(join(folder, 'test/hosts/support/b.ts')))).toEqual([IMPORTS])
})

test('a renamed file affects the tests of both its places', () => {
  const move = (folder: string) => renameSync(join(folder, 'durable/a.ts'), join(folder, 'web/b.ts'))
  expect(affectedBy(move)).toEqual([OWN, IMPORTS, STARTS])
})

test('sources without git have fingerprints too', () => {
  write(directory.path, PROJECT)
  const before = new Inputs(directory.path).fingerprints(TESTS)
  write(directory.path, { [OWN]: '' })
  const after = new Inputs(directory.path).fingerprints(TESTS)
  expect(TESTS.filter((file) => after[file] !== before[file])).toEqual([OWN])
})

test.each(['mian', '', '--cached', 'durable'])('the revision %j is an error, not a shorter run', (revision) => {
  commit(directory.path, PROJECT)
  expect(() => changedSince(directory.path, revision)).toThrow('git diff')
})
