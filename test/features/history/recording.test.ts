import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { claim, joinMesh, run } from '../../../index.ts'
import { explainActor, readHistory, recordHistory } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { readAll } from './support.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

test('with history off, nothing is stored', async () => {
  expect(await run(() => recordHistory('deploy'))).toBe(false)
  await expect(explainActor('root')).rejects.toMatchObject({ code: 'NOT_IN_HISTORY' })
  expect(existsSync(join(runtime.path, 'state'))).toBe(false)
})

test('a program records entries of its own, and bad ones are refused', async () => {
  await using _ = await joinMesh({ history: true })
  const text = 'é\n{"seal":1 \u2028 \ud800'
  expect(await recordHistory('deploy', { text, ids: new Set([1n]), error: new TypeError('x') })).toBe(true)
  await expect(recordHistory('')).rejects.toThrow('1 to 256 characters')
  await expect(recordHistory('list', [1])).rejects.toThrow('must be an object')
  await expect(recordHistory('large', { text: 'x'.repeat(70_000) })).rejects.toThrow('MAX_ENTRY_DATA_BYTES')
  await expect(readAll({ since: new Date('never') })).rejects.toThrow('since must be a date')
  expect((await readAll({ types: ['custom'] })).entries).toMatchObject([
    { what: 'deploy', data: { text, ids: ['1'], error: 'TypeError: x' } },
  ])
})

test('elections and claims are recorded, and a follower sees each entry once', async () => {
  await using _ = await joinMesh({ mesh: 'studio', history: true })
  {
    await using _held = await claim('printer')
  }
  const seen: string[] = []
  for await (const item of readHistory({ follow: true, types: ['arbiter', 'claimed', 'claimLost', 'last'] })) {
    seen.push('missing' in item ? item.why : item.type)
    if (seen.at(-1) === 'custom') break
    if (seen.at(-1) !== 'claimLost') continue
    await eventually('all is sealed', async () => (await readAll()).entries.every(({ number }) => number !== undefined))
    await recordHistory('last')
  }
  expect(seen).toEqual(['arbiter', 'claimed', 'claimLost', 'custom'])
})
