import { deepStrictEqual } from 'node:assert'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { echo, echoEach } from '../../nursery/fixtures/mirror.ts'
import { withChild } from './support/mirror-child.ts'
import { useTestMesh } from '../../nursery/support/test-mesh.ts'

useTestMesh()

const SEED = 1

// Sizes on both sides of the points at which the encoding changes.
const size = fc.constantFrom(0, 1, 31, 32, 64, 65, 255, 256, 1_023, 1_024, 65_535, 65_536, 300_000)
const start = fc.constantFrom('', '\ufeff', '\ufeff\ufeff', '\ud800', '\0')
const shortText = fc
  .tuple(start, fc.string({ unit: 'binary', maxLength: 40, size: 'max' }))
  .map((parts) => parts.join(''))
const text = fc.oneof(
  shortText,
  fc.tuple(shortText, size).map(([head, length]) => head.padEnd(length, 'x')),
)
const buffer = fc.tuple(size, fc.uint8Array({ minLength: 1 })).map(([length, fill]) => Buffer.alloc(length, fill))
const key = fc.oneof(
  shortText,
  fc.constantFrom('__proto__', 'constructor', 'toJSON', '__keys__', 'hasOwnProperty', '0'),
)

const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(
      fc.constantFrom(null, undefined, true, false, -0),
      fc.double(),
      fc.maxSafeInteger(),
      fc.bigInt(),
      fc.date({ noInvalidDate: true }),
      fc.float64Array(),
      fc.int16Array(),
      fc
        .webUrl({ withQueryParameters: true, withFragments: true })
        .filter((url) => URL.canParse(url))
        .map((url) => new URL(url)),
    ),
    text,
    buffer,
    buffer.map((bytes) => new Uint8Array(bytes)),
    fc.array(tie('value'), { maxLength: 4 }),
    fc.sparseArray(tie('value'), { maxLength: 4 }),
    fc.dictionary(key, tie('value'), { maxKeys: 4, noNullPrototype: true }),
    fc.array(tie('value'), { maxLength: 3 }).map((items) => new Set(items)),
    fc.array(fc.tuple(key, tie('value')), { maxLength: 3 }).map((entries) => new Map(entries)),
    tie('value').map((shared) => [shared, shared]),
  ),
}))

test('any value comes back from a call as it was sent', async () => {
  await withChild(async (portal) => {
    const property = fc.asyncProperty(value, async (sent) => deepStrictEqual(await portal.run(echo, sent), sent))
    await fc.assert(property, { seed: SEED, numRuns: 1_000 })
  })
})

test('any values come back from a stream as they were sent', async () => {
  await withChild(async (portal) => {
    const property = fc.asyncProperty(fc.array(value), async (sent) => {
      deepStrictEqual(await Array.fromAsync(portal.run(echoEach, echoEach(ReadableStream.from(sent)))), sent)
    })
    await fc.assert(property, { seed: SEED, numRuns: 150 })
  })
})

test.each([150, 50_000])('a ring of %i nodes arrives as a ring', async (count) => {
  const nodes = Array.from({ length: count }, (_, index) => ({ index, next: {} }))
  for (const node of nodes) node.next = nodes[(node.index + 1) % count]!
  await withChild(async (portal) => {
    const first = (await portal.run(echo, nodes[0])) as (typeof nodes)[0]
    let node = first
    for (let index = 0; index < count; index++) {
      deepStrictEqual(node.index, index)
      node = node.next as typeof first
    }
    expect(node === first).toBe(true)
  })
})
