import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type BulkStore, type DumpEntry, pack, pathOf, toBytes } from '../../../durable/store/format.ts'
import { openStore } from '../../../durable/store/open-store.ts'
import { greenroomInProcess as greenroom } from '../../cli/support/greenroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()
const at = (name: string): string => join(runtime.path, name)
const store = (name: string): string[] => ['--store', `sqlite:${at(name)}`]
const bytes = (value: unknown): Uint8Array => toBytes(pack(value, 'value'))

const cycle: unknown[] = []
cycle.push(cycle)
const STATES = new Map<string, unknown>([
  ['007', { cents: 5 }],
  ['1e3', new Map([[1n, new Date(5)]])],
  ['', -0],
  ['a/b', cycle],
  ['-x', Buffer.from([0, 255])],
  ['a\n\0\u001B[2J\u202E', null],
])

async function* pages(): AsyncGenerator<DumpEntry[]> {
  const path = pathOf('cart', '007')
  yield [...STATES].map(([key, state]) => ({
    type: 'entity',
    path: pathOf('cart', key),
    rev: 1,
    version: 2,
    state: bytes(state),
  }))
  yield [{ type: 'timer', path, name: 'timer:t', id: 'i', due: 9, attempts: 3, error: 'no', body: bytes(['f', [1]]) }]
  yield [{ type: 'receipt', path, id: 'r', expires: 9, result: bytes(1) }]
}

async function fill(): Promise<void> {
  await using opened = (await openStore(`sqlite:${at('a.db')}`)) as BulkStore
  await opened.restore(pages())
}

async function contentOf(name: string): Promise<object[]> {
  await using opened = (await openStore(`sqlite:${at(name)}`)) as BulkStore
  return (await Array.fromAsync(opened.dump())).flat().map((entry) => ({ ...entry, rev: 0 }))
}

test('entities lists and shows any key as text, and creates no store', async () => {
  expect((await greenroom('entities', ...store('a.db'))).code).toBe(1)
  expect(existsSync(at('a.db'))).toBe(false)
  await fill()
  expect((await greenroom('entities', ...store('a.db'))).stdout).toMatch(/cart +6 +1 +1/)
  const json = await greenroom('entities', 'list', 'cart', '--json', ...store('a.db'))
  const keys = json.stdout.split('\n').map((line) => (JSON.parse(line) as { key: string }).key)
  expect(keys).toEqual([...STATES.keys()].toSorted())
  const listed = await greenroom('entities', 'list', 'cart', '-n', '5', ...store('a.db'))
  expect(listed.stdout).toContain(String.raw`"a\n\u0000\u001b[2J\u202e"`)
  expect(listed.stderr).toContain('there are more')
  const shown = await greenroom('entities', 'show', 'cart', '007', ...store('a.db'))
  expect(shown.stdout).toMatch(/version 2\n\{ cents: 5 \}\ntimer t .*\n.*3 failed attempts, the last: no/)
  expect((await greenroom('entities', 'show', 'cart', '7', ...store('a.db'))).code).toBe(4)
})

test('an import restores every byte of an export, or nothing, and neither overwrites', async () => {
  await fill()
  expect((await greenroom('entities', 'export', at('all'), ...store('a.db'))).code).toBe(0)
  expect(statSync(at('all')).mode & 0o777).toBe(0o600)
  expect((await greenroom('entities', 'export', at('all'), ...store('a.db'))).stderr).toContain('exists already')
  const text = readFileSync(at('all'), 'utf8')
  expect(text).toContain('"state":{"cents":5}')
  writeFileSync(at('cut'), text.replace(/.*\n$/, ''))
  expect((await greenroom('entities', 'import', at('cut'), ...store('b.db'))).stderr).toContain('cut off after line 9')
  expect(await contentOf('b.db')).toEqual([])
  writeFileSync(at('windows'), `\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le')
  expect((await greenroom('entities', 'import', at('windows'), ...store('b.db'))).code).toBe(0)
  expect(await contentOf('b.db')).toEqual(await contentOf('a.db'))
  expect((await greenroom('entities', 'import', at('all'), ...store('b.db'))).stderr).toContain('nothing was imported')
})

test("a new mesh's default store takes an import, and outlasts leave", async () => {
  await fill()
  await greenroom('entities', 'export', at('all'), ...store('a.db'))
  expect((await greenroom('entities', 'import', at('all'), '--mesh', 'shop')).code).toBe(0)
  expect((await greenroom('leave', '--mesh', 'shop')).stdout).toMatch(/entities remain in .*shop\.db/)
  expect((await greenroom('entities', '--mesh', 'shop')).stdout).toMatch(/cart +6/)
})

test.each(['postgres://u:hunter2@127.0.0.1:1/d', 'postgres://127.0.0.1:1/d?password=hunter2'])(
  '--store %s is refused without its password',
  async (url) => {
    for (const args of [
      ['entities', '--store', url],
      ['up', '--listen', '127.0.0.1:0', '--store', url],
      ['run', '--store', url, 'index.ts'],
    ]) {
      const { code, stderr } = await greenroom(...args)
      expect([code, stderr.includes('PGPASSWORD'), stderr.includes('hunter2')]).toEqual([2, true, false])
    }
  },
)
