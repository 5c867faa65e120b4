import { execFile } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { ActorTree } from '../../../nursery/events/actor-tree.ts'
import { MAX_BUNDLES } from '../../../nursery/process/child-entry.ts'
import { showTree } from '../../../nursery/inspect/show-tree.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import type { Probe } from './fixtures/probe-module.ts'

const TREE: ActorTree = {
  name: 'opera',
  id: 'id',
  pid: 1,
  at: 2,
  since: 1,
  cancelled: undefined,
  waits: [
    { what: 'sleeping', since: 1 },
    { what: 'calling', since: 1 },
  ],
  serves: [],
  nurseries: [],
  leftOut: 0,
}

expectNothingLeft()

async function probe(name: Probe, ...args: string[]): Promise<string> {
  const program = fileURLToPath(new URL('fixtures/probe-module.ts', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [program, name, ...args])
  return stdout
}

describe('the bundle of a copy of the sources', () => {
  const project = fileURLToPath(new URL('../../..', import.meta.url))
  const copy = mkdtempSync(join(tmpdir(), 'greenroom-entry-'))
  const cache = join(copy, 'node_modules', '.cache', 'greenroom-bundles')

  beforeAll(() => {
    for (const part of [
      'index.ts',
      'observe.ts',
      'admin.ts',
      'store.ts',
      'node',
      'rpc',
      'discovery',
      'nursery',
      'features',
      'startup',
      'patterns',
      'durable',
      'deploy',
      'telemetry',
      'cli',
      'scripts',
      'package.json',
      'testing',
    ])
      cpSync(join(project, part), join(copy, part), { recursive: true })
    mkdirSync(join(copy, 'node_modules'))
    for (const name of readdirSync(join(project, 'node_modules')))
      if (name !== '.cache') symlinkSync(join(project, 'node_modules', name), join(copy, 'node_modules', name))
  })
  afterAll(() => rmSync(copy, { recursive: true, force: true }))

  /** What a child of a program that starts now would run. */
  async function entry(): Promise<string> {
    return await probe('entry', join(copy, 'nursery', 'process', 'child-entry.ts'))
  }

  test('is made once, also by programs that start at the same time', async () => {
    const [first, second, third] = await Promise.all([entry(), entry(), entry()])
    expect(first).toMatch(/boot\.mjs$/)
    expect([second, third, await entry()]).toEqual([first, first, first])
    expect(readdirSync(cache)).toHaveLength(1)
  })

  test('keeps the names of the error classes, also of those that have namesakes in other packages', async () => {
    const stdout = await probe('errorNames', join(dirname(await entry()), 'index.mjs'))
    const names = JSON.parse(stdout) as [string, string][]
    expect(names.map(([name]) => name)).toContain('InvalidArgument')
    expect(names.filter(([exported, name]) => exported !== name)).toEqual([])
  })

  test('installs no child handlers in a process that merely imports it', async () => {
    const stdout = await probe('handlers', join(dirname(await entry()), 'index.mjs'))
    expect(stdout.trim()).toBe('')
  })

  test('keeps the relay out of the chunk that every actor loads', async () => {
    const folder = dirname(await entry())
    const chunks = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) => /\.m?js$/.test(file))
    const withRelay = chunks.filter((file) =>
      readFileSync(join(folder, file), 'utf8').includes('$package("@libp2p/circuit-relay-v2")'),
    )
    expect(withRelay.map((file) => basename(file))).toEqual(['circuit-relay.mjs'])
  })

  test('is plain ASCII, and says the same as the sources', async () => {
    const folder = dirname(await entry())
    const code = readFileSync(join(folder, 'library.js'), 'latin1')
    expect(/[^\0-\x7f]/.exec(code)?.[0]).toBeUndefined()
    const tree = join(folder, 'nursery', 'inspect', 'show-tree.mjs')
    expect(code).toContain('\\u251c')
    const stdout = await probe('tree', tree, JSON.stringify({ ...TREE, cancelled: 'nobody' }))
    expect(stdout).toBe(showTree({ ...TREE, cancelled: 'nobody' }))
    expect(showTree(TREE)).toContain('├')
  })

  test('is made anew when a source has changed, and a bounded number of old ones is kept', async () => {
    const folderOf = async (): Promise<string> => basename(dirname(await entry()))
    const before = await folderOf()
    const old = Array.from({ length: MAX_BUNDLES }, (_, i) => `old-${i}`)
    for (const [i, name] of old.entries()) {
      mkdirSync(join(cache, name))
      utimesSync(join(cache, name), i, i)
    }
    writeFileSync(join(copy, 'node', 'changed.ts'), 'export const changed = true\n')
    const after = await folderOf()
    expect(after).not.toBe(before)
    expect(readdirSync(cache).toSorted()).toEqual([before, after, ...old.slice(2)].toSorted())
  })

  test('is skipped when it cannot be built', async () => {
    writeFileSync(join(copy, 'scripts', 'boot-bundle.ts'), 'throw new Error("no bundler here")\n')
    expect(await entry()).toBe(join(copy, 'startup', 'child', 'child.ts'))
  })
})
