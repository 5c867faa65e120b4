import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { encode } from '../../../rpc/codec/codec.ts'
import { applyDelta, createDelta } from '../../../rpc/codec/delta.ts'
import { seeded } from '../../simulator/rng.ts'
import { fixedSeeds } from '../../support/seeds.ts'

const random = seeded(1)
const noise = (length: number, values = 256) => Uint8Array.from({ length }, () => random() * values)

test('a difference gives back the new value, after any edits', async () => {
  const edits = fc.array(fc.tuple(fc.nat(4_000), fc.nat(300), fc.uint8Array(), fc.nat(4_000), fc.nat(300)))
  const law = fc.property(fc.nat(4_000), fc.constantFrom(1, 2, 256), edits, (length, values, steps) => {
    const old = noise(length, values)
    const next = [...old]
    for (const [at, removed, added, from, copied] of steps)
      next.splice(at, removed, ...added, ...old.subarray(from, from + copied))
    const delta = createDelta(old, Uint8Array.from(next))
    expect(delta === undefined ? next : [...applyDelta(old, delta)]).toEqual(next)
  })
  await fc.assert(law, { seed: fixedSeeds(1)[0]!, numRuns: 200 })
})

const items = Array.from({ length: 3_000 }, (_, id) => ({ id, text: Buffer.from(noise(20)).toString('hex') }))

test.each([
  ['a changed item', items.with(1_500, { id: 1, text: '' })],
  ['a new first item, and a dropped last one', [{ id: -1, text: 'new' }, ...items.slice(0, -1)]],
  ['an item that has moved', [...items.toSpliced(10, 1), items[10]]],
  ['changes at both ends', items.with(0, items[7]!).with(2_999, items[8]!)],
])('%s of a long list is small', (_what, next) => {
  expect(createDelta(encode(items), encode(next))!.length).toBeLessThan(200)
})

test('an unrelated value has no difference, and a difference to another value is refused', () => {
  const old = noise(2_000)
  expect(createDelta(old, noise(2_000))).toBeUndefined()
  expect(() => applyDelta(noise(100), createDelta(old, old.with(5, 0))!)).toThrow('does not fit')
})
