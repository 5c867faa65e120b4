import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type HistoryEntry, verifyHistory } from '../../../observe.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { openStore, readAll, STUDIO } from './support.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(240_000) }

test('verify notices a change of any byte, and names the entry that has it', LONG, async () => {
  const store = await openStore()
  await store.add('a', 'b')
  await store.add('c')
  const original = readFileSync(store.segment)
  const numberOfLine = [undefined, 1, 2, undefined, 3]
  for (const [at, byte] of original.entries()) {
    writeFileSync(store.segment, original.with(at, byte ^ 1))
    const { problems } = await verifyHistory(STUDIO)
    const number = numberOfLine[original.toString('latin1', 0, at).split('\n').length - 1]
    const found = problems.filter(({ first }) => number === undefined || first === number)
    expect(found, `byte ${at}`).not.toEqual([])
  }
})

test('whatever is spliced into the files, the reader yields only true entries and marks a loss', LONG, async () => {
  const store = await openStore()
  for (const batch of ['abc', 'd', 'ef']) await store.add(...batch.split(''))
  const damageable = readFileSync(store.segment).length
  // Only a copy can show that whole batches were cut off the end, so the last one stays.
  await store.add('g')
  for (const what of ['h', 'i']) store.writer.record({ type: 'custom', what })
  const spool = join(store.writer.directory, 'spool')
  const originals = new Map([store.segment, spool].map((file) => [file, readFileSync(file)]))
  const written = (await readAll(STUDIO)).entries
  const inserted = fc.oneof(
    fc.uint8Array({ minLength: 1, maxLength: 40 }),
    fc.constantFrom('\n{"seal":', '\n{"seal":2}\n', '\nnull\n', '"', '9').map((text) => Buffer.from(text)),
  )
  const splices = fc.array(fc.tuple(fc.constantFrom(...originals.keys()), fc.nat(), fc.nat(400), inserted), {
    maxLength: 3,
  })
  const property = fc.asyncProperty(splices, async (all) => {
    const files = new Map(originals)
    for (const [file, place, removed, bytes] of all) {
      const before = files.get(file)!
      const at = place % Math.min(damageable, before.length)
      files.set(file, Buffer.concat([before.subarray(0, at), bytes, before.subarray(at + removed)]))
    }
    for (const [file, bytes] of files) writeFileSync(file, file === spool ? `${bytes.toString()}\n` : bytes)
    const { entries, gaps } = await readAll(STUDIO)
    expect(entries).toEqual(written.filter(({ id }) => entries.some((entry) => entry.id === id)))
    expect(entries.length === written.length || gaps.length > 0).toBe(true)
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
})

test('a full disk stops no actor, and leaves a marked gap', async ({ skip }) => {
  const state = join(runtime.path, 'state')
  mkdirSync(state)
  const mount = ['--mount', 'sh', '-c', 'mount -t tmpfs -o size=1m tmpfs "$0" && exec "$@"', state]
  if (spawnSync('unshare', [...mount, 'true']).status !== 0) skip('mounting a small file system needs root on Linux')
  const program = await startProgram(new URL('fixtures/full-disk.ts', import.meta.url), {
    command: ['unshare', ...mount],
  })
  expect(await program.waitForExit()).toMatchObject({ code: 0 })
  const { items, ...rest } = JSON.parse(program.stdout.join('')) as { items: HistoryEntry[] }
  expect(rest).toEqual({ acknowledged: [true, false, true], ok: true })
  expect(items.map(({ type, what }) => what ?? type).join(' ')).toMatch(/^before( gap)+ after( gap)*$/)
})
