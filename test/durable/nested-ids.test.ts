// The ids in this file may never change. They are those of release 0.3.0.
//
// A nested call's id is a hash of the encoded arguments, and its receipt is stored under that id. During an upgrade, an
// outer call can run first on an old replica and then again on a new one. If the new replica derived another id, it would
// miss the receipt, and the nested call would commit twice. Users also pass the id to other systems as an idempotency key.
//
// If a change to the codec fails this test, keep the old encoding for `Invocation.idOf`. Do not update the ids.
import { describe, expect, test } from 'vitest'
import { type Entity, entity, type Self } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'

const range = (length: number): number[] => Array.from({ length }, (_, index) => index)
const texts = (...lengths: number[]): string[] => lengths.map((length) => 'x'.repeat(length))
const withKeys = (count: number): object => Object.fromEntries(range(count).map((index) => [`key${index}`, index]))
const keySets = (count: number): object[] => range(count).map((index) => ({ [`key${index}`]: index }))
const nested = (depth: number): unknown => (depth === 0 ? 'core' : [nested(depth - 1)])

class Point {
  x = 1
  y = 2
}
class Declined extends Error {
  code = 'DECLINED'
}

function cycle(): object {
  const ring: Record<string, unknown> = { name: 'ring' }
  ring['next'] = ring
  return ring
}

function sparse(): unknown[] {
  const items = ['first']
  items[3] = 'last'
  return items
}

const SHARED = { a: 1 }
const VIEWS = [Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array]

/** A name, the arguments of a nested call, and its id. Sizes lie on both sides of each change of the encoding. */
const SHAPES: readonly (readonly [name: string, args: readonly unknown[], id: string])[] = [
  ['no arguments', [], 'ylH8ps8PhJXeZ6gL7FJC0yPbiZA-1'],
  ['undefined', [undefined], 'NzMfGCo77pLeQh-l-rq8b5N4XKH-1'],
  ['null', [null], 'U2eifFNQNcdgh285LJ2dDgTPLf4-1'],
  ['booleans', [true, false], 'gccpsjSowYeMDNR7vSce4o_z2_i-1'],
  ['integers of one byte', [0, 1, 63, 64, 127, 128, 255], '86Q6YzPfezOa3YjLLKegiJNJpYu-1'],
  ['integers of two bytes', [256, 65_535], 'uaVXaPjxjwgxL7l-uTH6h_bTxSc-1'],
  ['integers of four bytes', [65_536, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1], 'krwcVIGWMt8qAM2pShKPLwmqLNj-1'],
  ['integers beyond four bytes', [2 ** 32, Number.MAX_SAFE_INTEGER, -(2 ** 31) - 1], 'zgeq9jiOw3_vPJ9wrLolhSgkTmV-1'],
  ['negative integers', [-1, -32, -33, -128, -129, -32_768, -32_769, -(2 ** 31)], 'qG-5cWwvC4BNA8nnp9_TGlZl3OH-1'],
  ['fractions', [0.5, 0.1, -1e-300, Number.MAX_VALUE], '4ZXPzS670O3BUwdJzfoxVvn3R0R-1'],
  ['infinities', [Infinity, -Infinity], 'URpNjaJkpup4YyI8joFvCoYLObW-1'],
  ['NaN', [NaN], 'bQJgmcVHBSeJpCH9PBH-eNS5bDx-1'],
  ['zero', [0], 'aCFTF7zIt8_4N3Kl-GpDlogURTc-1'],
  ['negative zero', [-0], 'CcVvwiop3vIlEXEHvm_GKcYCDLf-1'],
  [
    'bigints of eight bytes',
    [0n, -1n, 2n ** 63n - 1n, -(2n ** 63n), 2n ** 63n, 2n ** 64n - 1n],
    'VaO7ImXq11zIkTFzVGbIbcGVhS8-1',
  ],
  [
    'longer bigints',
    [2n ** 64n, -(2n ** 63n) - 1n, 2n ** 126n, -(2n ** 200n), 2n ** 3_000n],
    '24eI_b36jvNNk4DlKmFRR5h6Hj8-1',
  ],
  ['short strings', texts(0, 1, 31), 'MiPqo9Lc5HdTOYmRZwWLwecY9ai-1'],
  ['long strings', texts(32, 255, 256, 16_384, 16_385, 65_535, 65_536), 'WRpGUNUXVynbfmvEjQbxGH1rf20-1'],
  ['a string beyond the shared buffer', texts(200_000), 'V40FksG9mXHWOc6UErtH8aaKDm0-1'],
  ['non-ASCII strings', ['é', 'Привет', '日本語', '🎭', '\0'], '6TbHh6HXH8pmzT4MJTHFLvGMidn-1'],
  [
    'non-ASCII strings that need a longer header',
    [15, 16, 128, 32_768].map((count) => 'é'.repeat(count)),
    'Zs36UiIbjrV2jWB-65lS6tlPN9T-1',
  ],
  ['a lone surrogate', ['a\ud83d'], 'avG3Dm1q-L3Wchdo-QOpmnu_RYP-1'],
  ['a byte order mark', ['\ufeffa'], '66tgmVtJmFA55Fs-jE8SYknDRx0-1'],
  ['arrays', [0, 1, 15, 16, 65_535, 65_536].map(range), '3rtkmkm0ITMEFHV9x5rBXHNiLft-1'],
  ['an array with holes', [sparse()], '20-rT3HOPDNoXgqk-PYrN1La8Hl-1'],
  ['an array with a property', [Object.assign([1], { unit: 'm' })], 'cEjkHniGlfnLXO896z6nWriU-MC-1'],
  ['an empty record', [{}], '3nmmB4UKNfwsL4zjTb3LMlfRzjo-1'],
  ['a record', [{ a: 1, b: 'two', c: undefined, d: { e: [] } }], 'snBvLENE4_6A41elIx8FzjcQ6CT-1'],
  [
    'records with repeated keys',
    [
      { a: 1, b: 2 },
      { a: 3, b: 4 },
      { b: 5, a: 6 },
      { a: { a: 7, b: 8 }, b: 9 },
    ],
    'iwh-dne58OLniOsaXGsrhpSKGF4-1',
  ],
  ['records with many keys', [15, 16, 127, 128, 1_000].map(withKeys), 'ypI93MnAa9r2Rr4ZFPnzwfvdRq_-1'],
  ['records with integer keys', [{ b: 0, 2: 0, 1: 0 }], 'yaAj7-9qQGa3MQ1xHRjRLG1-jOP-1'],
  ['more key sets than have a short id', [keySets(40), keySets(40)], 'PDXGQRmkoKOQCbNmywc7ek9Z16m-1'],
  ['more key sets than have an id', [keySets(8_200), keySets(8_200)], 'ej5KYbEi7rV9H71nwTURvL0KiLZ-1'],
  ['a record with the key __proto__', [JSON.parse('{"__proto__":1}')], 'yeXHewmQtEfEmALV8456w25tcbt-1'],
  ['a record without a prototype', [Object.assign(Object.create(null), { a: 1 })], 'TMUU89xprRd4MGMlEr_cAZrgapZ-1'],
  ['an instance of a class', [new Point()], 'FfIY4aoVE-PEqaJSYUqkSxIXGlJ-1'],
  ['maps', [0, 15, 16].map((size) => new Map(range(size).entries())), 'b0dTY8XT6Xeknsf42DfKx0JXDRq-1'],
  [
    'a map with keys of several types',
    [
      new Map<unknown, unknown>([
        ['a', 1],
        [{ b: 2 }, [3]],
        [null, 4n],
      ]),
    ],
    'kZlQKTgEetLil7-5d9m4QVrYgqT-1',
  ],
  ['sets', [new Set(), new Set([2, 1, 'a', { b: 3 }]), new Set(range(16))], 'nU007nWxqQ9sqSD0LbGvJktXTX3-1'],
  [
    'dates',
    [0, 1_700_000_000_000, 1_700_000_000_123, -1, 2 ** 32 * 1_000].map((ms) => new Date(ms)),
    'Qaros-rZZUsWAsAhuI4rqvaKJM0-1',
  ],
  ['an invalid date', [new Date(NaN)], 'lag5xSABODjchkqHxnTonM_AZg--1'],
  ['regular expressions', [/a+b/, /[é/]\d/giu], 'ABVIdVFkgmF4mq4rQtCqgz_ZXdE-1'],
  ['a URL', [new URL('https://example.com/a?b=c')], 'PJ_ca41F3E2xRuQKm2JcC2dUri_-1'],
  ['boxed primitives', [1, 'a', true, 2n].map((value): unknown => Object(value)), 'MCCb28Nk2ymk-DgGCaeTCpEvUcL-1'],
  ['buffers', texts(0, 255, 256, 65_536).map((text) => Buffer.from(text)), '3a1R-zcmliIyZtRyoM0_MV4ByA2-1'],
  ['typed arrays of integers', VIEWS.map((View) => new View([1, 2, 3])), 'e1I-kWKjzJhq3FVVLHAhJ5PJwnJ-1'],
  ['typed arrays of floats', [Float32Array.of(0.5, -2), Float64Array.of(0.1, -2)], '89Wzz5zMj9LDmoZb-uA2lnJeUkJ-1'],
  ['a Float16Array', [Float16Array.of(0.5, -2)], 'AOaVyibu-yvZhqo0H6RnBhEe3nx-1'],
  ['typed arrays of bigints', [BigInt64Array.of(-1n), BigUint64Array.of(1n)], 'rFJIbWJz58xwy7VAEi3lRqZZIs3-1'],
  ['long typed arrays', [254, 255, 65_535].map((length) => new Uint8Array(length)), 'LQ7AT0UnRilGvnlfa-nezJb5cOO-1'],
  ['a part of a typed array', [Uint16Array.of(1, 2, 3, 4).subarray(1, 3)], '7bBQ5Vt4O38-LYubvwQjISq0h1x-1'],
  [
    'an ArrayBuffer and a DataView',
    [Uint8Array.of(1, 2).buffer, new DataView(Uint8Array.of(3, 4).buffer)],
    'MCpqBOzdu1SDZOpBUEpmX0jNK8F-1',
  ],
  ['errors', [new Error('plain'), new RangeError('too far')], 'PN-4RLo8GWiU3JElqmEdfKjDz-0-1'],
  [
    'an error with a code and a cause',
    [new Declined('no funds', { cause: new TypeError('inner') })],
    '-M3hZkLO_BGptyFjD-K0dft5LtG-1',
  ],
  ['an AggregateError', [new AggregateError([new Error('one'), 'two'], 'both')], 'Cn6cCc1pljP0xvNo0cx7xgAWfdJ-1'],
  ['one object twice', [SHARED, SHARED], 'lQUH9vU8egvhxS7kYvxb7Mc6xXm-1'],
  ['a cycle', [cycle()], 'LFz68t0Ky216hyJZIABv5eC0oOO-1'],
  [
    'a cycle beside other values',
    [cycle(), 'a', 'a', 1n, [1], new Map([[1, 2]]), new Set([1]), new Date(0), /a/, Buffer.of(1), new Error('a')],
    'knoMoRz1yciRWPFxQfCF_Q5-FSP-1',
  ],
  ['nesting that is still a tree', [nested(98)], 'ty-NT-kCGSO6JuW7p46FrJgKPHE-1'],
  ['nesting that is too deep for a tree', [nested(99)], 'GI0wSLettRD3p6ScKUvtKgqYim7-1'],
  ['very deep nesting', [nested(250)], '7pEzNoEWlTglswt4v-9ob4NcWqE-1'],
]

function inner(self: Self<null>, ..._args: unknown[]): string {
  return self.callId
}

async function callWith(_self: Self<null>, shape: string): Promise<string> {
  const [, args] = SHAPES.find(([name]) => name === shape)!
  return await probes.get('inner').run(inner, ...args)
}

async function callEach(_self: Self<null>, keys: readonly string[]): Promise<string[]> {
  const ids = []
  for (const key of keys) ids.push(await probes.get(key).run(inner, 'same'))
  return ids
}

async function callThrough(_self: Self<null>): Promise<string> {
  return await probes.get('middle').run(callWith, 'no arguments')
}

async function passOn(_self: Self<null>, value: unknown): Promise<string> {
  return await probes.get('inner').run(inner, value)
}

const probes = entity<null>(
  import.meta,
  'probe',
  { inner, callWith, callEach, callThrough, passOn },
  { initial: () => null },
)

/** The id of the outer call is part of the hash. */
const outer = (id: string): Entity<null> => probes.get('outer').with({ id })

describe("a nested call's id is that of release 0.3.0", () => {
  expectNothingLeft()

  test('for every shape of arguments', async () => {
    await using mesh = await openTestMesh({ modules: [probes] })
    const ids: Record<string, string> = {}
    for (const [name] of SHAPES) ids[name] = await mesh.act(() => outer(name).run(callWith, name))
    expect(ids).toEqual(Object.fromEntries(SHAPES.map(([name, , id]) => [name, id])))
  })

  test('for a call that is made several times', async () => {
    await using mesh = await openTestMesh({ modules: [probes] })
    const ids = await mesh.act(() => outer('order 1').run(callEach, ['ada', 'ada', 'bob', 'ada']))
    expect(ids).toEqual([
      'lW7q-DOn6URc0yM8S85H-N-s0GM-1',
      'lW7q-DOn6URc0yM8S85H-N-s0GM-2',
      'exk6MT9YJKrBbDgbUrgzfOy7DUf-1',
      'lW7q-DOn6URc0yM8S85H-N-s0GM-3',
    ])
  })

  test('for a call that is nested twice', async () => {
    await using mesh = await openTestMesh({ modules: [probes] })
    expect(await mesh.act(() => outer('order 1').run(callThrough))).toBe('u0_AiXSTQu2xDuxsLk7m0L14ic7-1')
  })

  test('for a portal, whose actor is not part of the id', async () => {
    await using mesh = await openTestMesh({ modules: [probes] })
    const { portal } = await mesh.startActor('other')
    expect(await mesh.act(() => outer('order 1').run(passOn, portal))).toBe('bORvPeC-s_Vi548GnHKGX6i0dF_-1')
  })
})
