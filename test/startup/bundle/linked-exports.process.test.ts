// The linker rewrites our dependencies without scope analysis. These tests notice a new version that it gets wrong.
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { findBootFile } from '../../../nursery/process/child-entry.ts'
import { checkout, execute } from '../../support/installed.ts'
import type { Comparison } from './fixtures/compare-exports.ts'

async function compare(mode: 'entries' | 'modules'): Promise<Comparison> {
  const boot = await findBootFile()
  expect(boot, 'the boot bundle').toBeDefined()
  const program = join(import.meta.dirname, 'fixtures/compare-exports.ts')
  return JSON.parse(await execute(process.execPath, [program, mode, dirname(boot!)], checkout)) as Comparison
}

test("the bundle's loader gives the library the exports that Node would", async () => {
  const { compared, differences } = await compare('entries')
  expect(compared).toEqual(expect.arrayContaining(['libp2p', '@libp2p/noise', 'debug']))
  expect(differences).toEqual([])
})

test('every linked module of every dependency has the exports that it has in Node', async () => {
  const { compared, differences } = await compare('modules')
  expect(compared).toContainEqual(expect.stringMatching(/^@noble\/ciphers\//))
  expect(differences).toEqual([])
})
