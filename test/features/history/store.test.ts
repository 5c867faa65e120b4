import {
  appendFileSync,
  chmodSync,
  cpSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ENTRY_TYPES } from '../../../cli/kit/output/show-entry.ts'
import { explainActor, verifyHistory } from '../../../observe.ts'
import { HybridClock, MAX_CLOCK_LEAD_MS, stampOf, timeOf } from '../../../node/history/hybrid-clock.ts'
import { appendToSpool, MAX_SPOOL_BYTES } from '../../../node/history/spool.ts'
import { historyDirectory } from '../../../features/history/store/history-files.ts'
import { keepCopy } from '../../../features/history/store/keep-copy.ts'
import { sealSpool } from '../../../features/history/store/seal-spool.ts'
import { SEGMENT_BYTES, SegmentLog, sizeOf } from '../../../features/history/store/segment-log.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { openStore, readAll, STUDIO, type TestStore } from './support.ts'

const runtime = useRuntimeDir()

async function names(): Promise<string[]> {
  return (await readAll(STUDIO)).entries.map(({ what, type }) => what ?? type)
}

function fillSegments({ writer }: TestStore, count: number): void {
  for (let i = 0; i < 8 * count; i++) writer.record({ type: 'custom', data: { text: 'x'.repeat(SEGMENT_BYTES / 8) } })
}

// Never regenerate this sample: it stands for what users have on disk.
test('a stored history of format 1 is read, verified, explained and continued', async () => {
  cpSync(new URL('fixtures/format-1', import.meta.url), historyDirectory(STUDIO.mesh), { recursive: true })
  const { entries } = await readAll(STUDIO)
  expect(entries.filter(({ type }) => type === 'custom')).toMatchObject([
    { what: 'deploy', data: { version: '1.4.2', by: 'Zoë' }, host: 'berlin', number: expect.any(Number) },
    { what: 'child is up', actor: { name: 'opera' } },
    { what: 'unsealed', number: undefined },
  ])
  expect(await verifyHistory(STUDIO)).toMatchObject({ ok: true, logs: [{ entries: entries.length - 1 }] })
  expect((await explainActor('chorus', STUDIO)).cause?.why).toBe('RangeError: no price for gold')
  await (await openStore()).add('new')
  expect((await readAll(STUDIO)).entries.filter(({ number }) => number !== undefined)).toHaveLength(entries.length + 1)
})

test('a name is explained rather than an id that ends like it', async () => {
  const store = await openStore()
  store.writer.record({ type: 'ended', subject: { name: 'shop', id: '12D3KooWfirst' }, what: 'failed' })
  store.writer.record({ type: 'ended', subject: { name: 'other', id: '12D3KooWshop' }, what: 'failed' })
  await store.add()
  expect((await explainActor('shop', STUDIO)).actor.name).toBe('shop')
  expect((await explainActor('Wshop', STUDIO)).actor.name).toBe('other')
})

test.each(['\r\n', '\r'])('files that were saved with a byte order mark and %j lose no entry', async (lineEnd) => {
  const store = await openStore()
  await store.add('Zoë', 'two\r\nlines')
  store.writer.record({ type: 'custom', what: 'unsealed' })
  for (const file of [store.segment, join(store.writer.directory, 'spool')])
    writeFileSync(file, `\ufeff${readFileSync(file, 'utf8').replaceAll('\n', lineEnd)}`)
  expect(await names()).toEqual(['Zoë', 'two\r\nlines', 'unsealed'])
  await store.add('new')
  expect(await verifyHistory(STUDIO)).toMatchObject({ ok: true, logs: [{ entries: 4 }] })
})

test('verify names an entry that was changed along with its checksum', async () => {
  const store = await openStore()
  await store.add('paid 100', 'paid 200', 'paid 300')
  const rest = readFileSync(store.segment, 'utf8')
    .replace('paid 200', 'paid 2')
    .replace(/^.*?",/, '')
  writeFileSync(store.segment, `{"seal":1,"crc":"${crc32(rest).toString(16).padStart(8, '0')}",${rest}`)
  expect((await verifyHistory(STUDIO)).problems).toMatchObject([
    { missing: 'damaged', host: 'berlin', first: 2, last: 2 },
  ])
})

test('a segment that cannot be read is a problem, and hides no other', async () => {
  const store = await openStore()
  await store.add('a')
  mkdirSync(join(store.log.folder, '0000000002.jsonl'))
  expect(await names()).toEqual(['a'])
  const problems = [{ missing: 'damaged', why: expect.stringContaining('0000000002.jsonl cannot be read') }]
  expect(await verifyHistory(STUDIO)).toMatchObject({ ok: false, problems })
})

test('a torn tail is a gap, its whole entries are kept, and the log goes on', async () => {
  const store = await openStore()
  await store.add('a')
  await store.add('b', 'c')
  truncateSync(store.segment, statSync(store.segment).size - 5)
  expect((await readAll(STUDIO)).gaps).toMatchObject([{ missing: 'damaged', first: 3, last: 3 }])
  await store.add('d')
  expect(await names()).toEqual(['a', 'b', 'd', 'gap'])
  expect(await verifyHistory(STUDIO)).toMatchObject({ ok: true })
})

test('a torn record in the spool is a gap, and the next record is whole', async () => {
  const store = await openStore()
  appendFileSync(join(store.writer.directory, 'spool'), '\n0123abcd {"id":"01')
  expect((await readAll(STUDIO)).gaps).toMatchObject([{ missing: 'lost' }])
  await store.add('a')
  expect(await names()).toEqual(['a', 'gap'])
})

test('entries beyond the bound of the spool are counted', async () => {
  const store = await openStore()
  const spool = join(store.writer.directory, 'spool')
  writeFileSync(spool, Buffer.alloc(MAX_SPOOL_BYTES))
  expect([1, 2].map(() => store.writer.record({ type: 'custom' }))).toEqual([undefined, undefined])
  rmSync(spool)
  expect((await readAll(STUDIO)).gaps).toMatchObject([{ missing: 'lost' }])
  await store.add('a')
  expect(await readAll(STUDIO)).toMatchObject({
    entries: [{ type: 'gap', data: { count: 2 } }, { what: 'a' }],
    gaps: [],
  })
})

test('old segments expire at the bound, but one that is missing in between is damage', async () => {
  const store = await openStore()
  fillSegments(store, 6)
  await sealSpool({ ...store, maxBytes: 3 * SEGMENT_BYTES })
  expect(await store.log.names()).toHaveLength(3)
  expect(await verifyHistory(STUDIO)).toMatchObject({ ok: true, gaps: [{ missing: 'expired', first: 1, last: 24 }] })
  rmSync(join(store.log.folder, '0000000005.jsonl'))
  expect((await verifyHistory(STUDIO)).problems).toMatchObject([{ missing: 'damaged', first: 33, last: 40 }])
})

test('an entry that is sealed late, or twice, is read once and in its place', async () => {
  const store = await openStore()
  const late = JSON.stringify(store.writer.stamp({ type: 'custom', what: 'early' }))
  for (const _ of [1, 2]) {
    fillSegments(store, 1)
    await store.add()
    appendToSpool(join(store.writer.directory, 'spool'), late)
  }
  expect(await names()).toEqual(['early', ...Array.from({ length: 16 }, () => 'custom')])
  expect((await readAll({ ...STUDIO, since: Date.now() + 1_000 })).entries).toEqual([])
})

test("copies share a quota, so a busy host does not push out a quiet one's", async () => {
  const { writer, key } = await openStore()
  const copy = async ({ log }: TestStore): Promise<number> => {
    let after = ''
    for (const name of await log.names())
      after = (await keepCopy(
        writer.directory,
        key.peerId,
        { log: log.id, after, batches: await log.read(name) },
        3 * SEGMENT_BYTES,
      ))!
    return sizeOf(await new SegmentLog(writer.directory, log.id).files())
  }
  const quiet = await openStore(join(runtime.path, 'quiet'), 'quiet')
  const busy = await openStore(join(runtime.path, 'busy'), 'busy')
  await quiet.add('last words')
  fillSegments(busy, 5)
  await busy.add('newest')
  expect((await copy(quiet)) + (await copy(busy))).toBeLessThan(3 * SEGMENT_BYTES)
  expect((await names()).filter((name) => name !== 'custom')).toEqual(['last words', 'newest'])
  const wrongKey = { log: busy.log.id, after: '', batches: readFileSync(quiet.segment) }
  await expect(keepCopy(writer.directory, key.peerId, wrongKey)).rejects.toThrow('not signed')
})

test('a damaged key starts a new log, and the old one stays readable', async () => {
  const store = await openStore()
  await store.add('a')
  writeFileSync(join(store.writer.directory, 'key'), 'x')
  await (await openStore(undefined, 'paris')).add('b')
  expect(await names()).toEqual(['a', 'b'])
})

test('with wrong clocks, no effect sorts before its cause', async () => {
  const steps = fc.array(fc.tuple(fc.nat(2), fc.nat(MAX_CLOCK_LEAD_MS)))
  const property = fc.property(steps, (all) => {
    const clocks = [new HybridClock(), new HybridClock(), new HybridClock()]
    let cause = ''
    for (const [host, now] of all) {
      clocks[host]!.observe(cause, now)
      const effect = clocks[host]!.next(now)
      expect(effect > cause).toBe(true)
      cause = effect
    }
  })
  await fc.assert(property, { seed: 1 })
})

test('a clock that is far ahead drags no other along', () => {
  const clock = new HybridClock()
  clock.observe(stampOf(1_001 + MAX_CLOCK_LEAD_MS), 1_000)
  expect(timeOf(clock.next(1_000))).toBe(1_000)
})

test('a key that others can read is refused, with advice about that file alone', async () => {
  const key = join((await openStore()).writer.directory, 'key')
  chmodSync(key, 0o644)
  await expect(openStore()).rejects.toMatchObject({
    message: `${key} has mode 0644, so other users may have read it; run chmod 600 ${key}`,
  })
})

test('history --type lists the documented types when a name is neither a type nor recorded', async () => {
  await (await openStore()).add('deploy')
  const { code, stdout, stderr } = await greenroom('history', '--mesh', 'studio', '--type', 'deploy,exit,ended')
  expect({ code, stdout }).toEqual({ code: 0, stdout: expect.stringContaining('recorded deploy') })
  expect(stderr).toContain(`no built-in type is called 'exit': --type takes ${ENTRY_TYPES.join(', ')}`)
  const guide = readFileSync(new URL('../../../docs/internals/history-format.md', import.meta.url), 'utf8')
  const table = /^\|`type`\|Meaning.*\n((?:\|.*\n)+)/im.exec(guide)![1]!
  expect(
    new Set(
      table
        .match(/^\|[^|]+/gm)!
        .join()
        .match(/\w+/g),
    ),
  ).toEqual(new Set(ENTRY_TYPES))
})
