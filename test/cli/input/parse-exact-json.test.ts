import { expect, onTestFinished, test, vi } from 'vitest'
import { parseJson } from '../../../cli/kit/input/parse-json.ts'
import { type RandomSource, randomSource } from '../../rpc/fixtures/random.ts'
import { fixedSeeds } from '../../support/seeds.ts'

const LONG = '18014398509481985'
const INTEGERS = ['0', '1700000000000001', '9007199254740992', '9007199254740993', '10000000000000000', LONG]
const ENDINGS = ['', '', '.0', '.000', '.05', `.${LONG}`, 'e0', `e-${LONG}`, '0'.repeat(400)]
const STRINGS = ['', '7', '__proto__', 'C:\\', '"', LONG, `[${LONG}]`, `", ${LONG},`].map((text) =>
  JSON.stringify(text),
)

function randomJson(random: RandomSource): string {
  const pick = (choices: readonly string[]): string => choices[random.int(choices.length)]!
  const spaced = (text: string): string => pick(['', ' ', '\r\n']) + text + pick(['', '\t'])
  const several = (make: () => string): string => Array.from({ length: random.int(4) }, make).join()
  const keys = (): string[] => (random.chance(0.02) ? [LONG] : STRINGS.filter(() => random.chance(0.2)))
  const kinds = [
    () => pick(['', '-']) + pick(INTEGERS) + pick(ENDINGS),
    () => pick(STRINGS),
    () => `[${several(value)}]`,
    () =>
      `{${keys()
        .map((key) => `${spaced(key)}:${value()}`)
        .join()}}`,
  ]
  const value = (): string => spaced(kinds[random.int(kinds.length)]!())
  const text = value()
  if (random.chance(0.7)) return text
  const at = random.int(text.length)
  return text.slice(0, at) + pick(['', '"', '\\', '0', ',', '-', '\u00A0']) + text.slice(at + random.int(2))
}

function keepInteger(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  const digits = /^(-?\d+)(?:\.0+)?$/.exec(context?.source ?? '')?.[1]
  if (typeof value !== 'number' || Number.isSafeInteger(value) || digits === undefined) return value
  return String(value) === digits && BigInt(value) === BigInt(digits) ? value : BigInt(digits)
}

function outcomeOf(parse: () => unknown): unknown {
  try {
    return { value: parse() }
  } catch (error) {
    return (error as Error).name
  }
}

test.each(fixedSeeds(3))('parseJson agrees with a reviver on valid and damaged texts, with seed %i', (seed) => {
  const random = randomSource(seed)
  for (let i = 0; i < 2_000; i++) {
    const text = randomJson(random)
    const expected = outcomeOf(() => JSON.parse(text, keepInteger))
    expect([text, outcomeOf(() => parseJson(text))]).toEqual([text, expected])
  }
})

test.each([`0.${LONG}`, `"${LONG}"`, '1700000000000001', LONG])('%s costs one parse without a reviver', (text) => {
  const parse = vi.spyOn(JSON, 'parse')
  onTestFinished(() => parse.mockRestore())
  parseJson(`[${text}]`)
  expect(parse.mock.calls.map(([, reviver]) => reviver)).toEqual([undefined])
})

test('a long integer stays exact at any depth', () => {
  let value = parseJson('['.repeat(50_000) + LONG + ']'.repeat(50_000))
  while (Array.isArray(value)) value = value[0]
  expect(value).toBe(BigInt(LONG))
})
