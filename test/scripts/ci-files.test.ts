import { expect, test } from 'vitest'
import { CI_BUDGET_SECONDS, ciFiles } from '../../scripts/tests/ci-files.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { commit } from './support.ts'

const directory = useRuntimeDir()

const GUARANTEE = 'test/rpc/law.cluster.test.ts'
const SECURITY = 'test/rpc/hostile.process.test.ts'
const REQUIRED = ['test/rpc/quick.test.ts', GUARANTEE, SECURITY]
const CALLS = 'test/rpc/a.process.test.ts'
const ENTITIES = 'test/durable/a.cluster.test.ts'
const FILES = [...REQUIRED, CALLS, ENTITIES, 'test/rpc/a.release.test.ts']
const PROJECT = {
  ...Object.fromEntries(FILES.map((file) => [file, ''])),
  [SECURITY]: '  // Security: Forge a call',
  'CONTRIBUTING.md': `| guarantee | test |\n| --- | --- |\n| A law. | [law](${GUARANTEE}) |\n\n[other](${CALLS})`,
}

/** @param shares the part of the budget that each file takes */
function chosen(shares: Record<string, number>): string[] {
  const times = new Map(Object.entries(shares).map(([file, share]) => [file, share * CI_BUDGET_SECONDS]))
  return ciFiles(directory.path, FILES, times)
}

test('quick files, guarantees and security rows run whatever they cost, and leave a little for others', () => {
  commit(directory.path, PROJECT)
  const costly = Object.fromEntries(FILES.map((file) => [file, 2]))
  expect(chosen(costly)).toEqual(REQUIRED)
  expect(chosen({ ...costly, [CALLS]: 0.01 })).toEqual([...REQUIRED, CALLS])
})

test('other process and cluster files fill the budget, the cheapest first', () => {
  commit(directory.path, PROJECT)
  expect(chosen({})).toEqual([...REQUIRED, CALLS, ENTITIES])
  expect(chosen({ [GUARANTEE]: 0.5, [CALLS]: 0.4, [ENTITIES]: 0.3 })).toEqual([...REQUIRED, ENTITIES])
})

test('a lost table of guarantees is an error, not a shorter run', () => {
  commit(directory.path, { ...PROJECT, 'CONTRIBUTING.md': '' })
  expect(() => chosen({})).toThrow('no table of guarantees')
})
