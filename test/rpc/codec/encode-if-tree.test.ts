import { expect, onTestFinished, test, vi } from 'vitest'
import { decode, encode, encodeIfTree } from '../../../rpc/codec/codec.ts'
import { MAX_RECORD_WALKS, RecordWalks } from '../../../rpc/codec/record-walks.ts'
import { transferable } from '../../../rpc/codec/transferable.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { randomValue } from '../fixtures/random-value.ts'
import { randomSource } from '../fixtures/random.ts'

const list = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i))
const KEYS = ['', '7', 'constructor', 'toJSON', 'é€', '\uD800', '\uFEFF', '"]\n`${', 'k'.repeat(40)]
const TEXTS = ['', 'a', 'x'.repeat(31), 'x'.repeat(32), 'é'.repeat(16), 'Ā', 'a€', '\uDC00', '\uFEFFa']
const PRIMITIVES = [...TEXTS, -0, Number.NaN, Infinity, 63, 64, -33, 2 ** 32, 0.1, true, null, undefined, 2n ** 70n]

function withGetter<T extends object>(object: T, key: PropertyKey, get: () => unknown): T {
  return Object.defineProperty(object, key, { get, enumerable: true })
}

/** Records of one key set, of which a few are odd. All user code that runs is noted in `log`. */
function randomRecords(seed: number, key: string, log: string[]): object {
  const random = randomSource(seed)
  const pick = <T>(choices: readonly T[]): T => choices[random.int(choices.length)]!
  const oddKey = pick(KEYS)
  const record = (item: unknown): object => ({ [key]: item, [oddKey]: pick(PRIMITIVES) })
  const records = list(pick([2, 100, 300]), () => record(random.chance(0.9) ? pick(PRIMITIVES) : random.value(2)))
  const read = (): number => log.push('getter')
  const traps = new Proxy({}, { get: (_, trap) => void log.push(String(trap)) })
  const odd: (() => object)[] = [
    () => withGetter(record(0), key, read),
    () => withGetter(record(0), key, () => expect.unreachable(`read ${read()}`)),
    () => new Proxy(record(0), traps),
    () => record(new Proxy([], traps)),
    () => record(pick([read, Symbol('odd'), Promise.resolve(), new WeakMap(), new SharedArrayBuffer(1)])),
    () => Object.assign(pick([record(0), []]), { [Symbol.asyncIterator]: read }),
    () => Object.setPrototypeOf(record(0), pick([null, { inherited: 1 }])) as object,
    () => record(JSON.parse('{"__proto__": 1}')),
    () => record(pick([records, pick(records)])),
    () => pick(records),
    () => record(Object.assign([1], pick([{ extra: 1 }, { length: 2 }]))),
    () => record(withGetter(Object.assign(new Error('odd'), { stack: '' }), 'code', read)),
    () => list(97 + random.int(5), () => 0).reduce(record, {}),
    () => list(80, (i) => ({ [`key${i % 40}`]: i })),
    () => record(randomValue(random)),
  ]
  for (let left = random.int(3); left > 0; left--) records[random.int(records.length)] = pick(odd)()
  return records
}

function outcomeOf(seed: number, key: string, toBytes: (value: object) => Uint8Array): object {
  const log: string[] = []
  const value = randomRecords(seed, key, log)
  try {
    return { seed, log, bytes: Buffer.from(toBytes(value)).toString('base64') }
  } catch (error) {
    return { seed, log, refusal: String(error) }
  }
}

const inTwoPasses = (value: object): Uint8Array => encode(transferable(value, 'value'))

test.each([true, false])(
  'one pass has the bytes, refusals and effects of two, with code generation %s',
  (isAllowed) => {
    const construct = vi.fn((Original: FunctionConstructor, args: string[]): object => {
      if (!isAllowed) throw new EvalError('code generation is forbidden')
      return new Original(...args)
    })
    vi.stubGlobal('Function', new Proxy(Function, { construct }))
    onTestFinished(() => void vi.unstubAllGlobals())
    let trees = 0
    const inOnePass = (value: object): Uint8Array => {
      const tree = encodeIfTree(value)
      if (tree === undefined) return inTwoPasses(value)
      trees += 1
      return tree.returnWriter(1_024).bytes
    }
    const key = `compiled: ${isAllowed}`
    for (const seed of fixedSeeds(600))
      expect(outcomeOf(seed, key, inOnePass)).toEqual(outcomeOf(seed, key, inTwoPasses))
    expect(trees).toBeGreaterThan(150)
    expect(construct).toHaveBeenCalled()
    expect(construct.mock.calls.map(([, args]) => args).join()).not.toContain(key)
  },
)

test('a container that shrinks while it is written takes two passes', () => {
  const record: { first?: unknown; last?: number } = { first: 0, last: 1 }
  record.first = withGetter([0], 0, () => delete record.last)
  const map = new Map<number, unknown>()
  map
    .set(
      0,
      withGetter([0], 0, () => map.delete(1)),
    )
    .set(1, 1)
  const set = new Set<unknown>()
  set.add(withGetter([0], 0, () => set.delete(1))).add(1)
  expect([record, map, set].map(encodeIfTree)).toEqual([undefined, undefined, undefined])
})

test('a repeated text does not fill the memory before a cycle is found', () => {
  const text = 'x'.repeat(1_000_000)
  const value = list<unknown>(100_000, () => text)
  value.push(value)
  expect(encodeIfTree(value)).toBeUndefined()
})

test('an encoded tree outlasts other encodings', () => {
  const tree = encodeIfTree({ id: 1 })!
  encode({ other: 2 })
  expect(decode(tree.bytes)).toEqual({ id: 1 })
})

test('the number and the size of compiled walks are bounded', () => {
  const walks = new RecordWalks(
    () => true,
    () => undefined,
  )
  expect(walks.get(['k'.repeat(2_000)])).toBeUndefined()
  expect(list(MAX_RECORD_WALKS + 5, (i) => walks.get([`k${i}`])).filter(Boolean)).toHaveLength(MAX_RECORD_WALKS)
})
