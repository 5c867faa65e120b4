import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { checkArbiterOptions } from '../../../discovery/arbiter/arbiter-options.ts'
import type { ArbiterOptions } from '../../../discovery/arbiter/arbiter-options.ts'
import { InvalidArgument } from '../../../index.ts'

beforeEach(() => {
  vi.stubEnv('GREENROOM_QUORUM', undefined)
  vi.stubEnv('GREENROOM_RESET_AFTER', undefined)
})
afterEach(() => vi.unstubAllEnvs())

const quorumOf = async (options: ArbiterOptions, mesh: string | undefined): Promise<unknown> =>
  (await checkArbiterOptions(options, mesh)).quorum
const resetOf = async (options: ArbiterOptions, mesh: string | undefined): Promise<unknown> =>
  (await checkArbiterOptions(options, mesh)).resetAfterMs

describe('the electorate', () => {
  test('is the arbiter’s choice unless it is declared', async () => {
    expect(await quorumOf({}, 'demo')).toBeUndefined()
    expect(await quorumOf({}, undefined)).toBeUndefined()
  })

  test('is declared by names or by a size', async () => {
    expect(await quorumOf({ quorum: ['a', 'b', 'c'] }, 'demo')).toEqual(['a', 'b', 'c'])
    expect(await quorumOf({ quorum: 3 }, 'demo')).toBe(3)
  })

  test('may come from the environment, which an option overrides', async () => {
    vi.stubEnv('GREENROOM_QUORUM', 'a, b,c')
    expect(await quorumOf({}, 'demo')).toEqual(['a', 'b', 'c'])
    vi.stubEnv('GREENROOM_QUORUM', '5')
    expect(await quorumOf({}, 'demo')).toBe(5)
    expect(await quorumOf({ quorum: ['a'] }, 'demo')).toEqual(['a'])
    expect(await quorumOf({}, undefined)).toBeUndefined()
    vi.stubEnv('GREENROOM_QUORUM', '')
    expect(await quorumOf({}, 'demo')).toBeUndefined()
  })

  test.each<[string, unknown]>([
    ['"3"\r', 3],
    ['3 # one for each zone', 3],
    ['["a", "b"]', ['a', 'b']],
    ["'a, b,'", ['a', 'b']],
  ])('is read from the variable %j', async (text, quorum) => {
    vi.stubEnv('GREENROOM_QUORUM', text)
    expect(await quorumOf({}, 'demo')).toEqual(quorum)
  })

  test.each(['-1', '2.5', 'a,a'])('of %j in the variable is refused by its name', async (text) => {
    vi.stubEnv('GREENROOM_QUORUM', text)
    await expect(quorumOf({}, 'demo')).rejects.toThrow('GREENROOM_QUORUM cannot be used')
  })

  const wrong: [string, unknown, RegExp][] = [
    ['no object', 3, /the options of arbiter must be an object, got 3/],
    ['nobody', { quorum: [] }, /a list of 1 to 15 names, or a number, got \[\]/],
    ['too many', { quorum: Array.from({ length: 16 }, (_, i) => `e${i}`) }, /a list of 1 to 15 names/],
    ['a name twice', { quorum: ['a', 'b', 'a'] }, /names 'a' twice/],
    ['an empty name', { quorum: ['a', ''] }, /an actor's name must be/],
    ['none', { quorum: 0 }, /a whole number from 1 to 15, or names, got 0/],
    ['a half', { quorum: 2.5 }, /got 2.5/],
    ['sixteen', { quorum: 16 }, /got 16/],
    ['a text', { quorum: 'a,b' }, /a list of 1 to 15 names/],
    ['an empty directory', { quorum: 3, stateDir: '' }, /arbiter.stateDir must be the path of a directory/],
  ]
  test.each(wrong)('of %s is refused', async (_, options, message) => {
    const check = quorumOf(options as ArbiterOptions, 'demo')
    await expect(check).rejects.toThrow(InvalidArgument)
    await expect(check).rejects.toThrow(message)
  })

  test('of a private mesh is refused: nobody else could vote', async () => {
    await expect(quorumOf({ quorum: 3 }, undefined)).rejects.toThrow(/quorum needs a named mesh/)
  })
})

describe('the time until a reset', () => {
  test('is endless unless it is given', async () => {
    expect(await resetOf({}, 'demo')).toBeUndefined()
    expect(await resetOf({ resetAfterMs: 0 }, 'demo')).toBe(0)
  })

  test.each([
    ['20s', 20_000],
    ['5m', 300_000],
    ['5 minutes', 300_000],
    ['1h30m', 5_400_000],
    ['1.5h', 5_400_000],
    ['500ms', 500],
    ['PT2M', 120_000],
    ['"20s"\r', 20_000],
    [' 20s ', 20_000],
    ['0', 0],
    ['', undefined],
  ])('is read from the variable %j', async (text, ms) => {
    vi.stubEnv('GREENROOM_RESET_AFTER', text)
    expect(await resetOf({}, 'demo')).toBe(ms)
  })

  test.each([
    ['20', 'write it like 20s or 20m'],
    ['5M', 'minutes or months'],
    ['1:30', 'write it like 1h30m'],
    ['1,5h', 'a fraction or thousands'],
    ['-5s', 'give a time'],
    ['true', 'give a time'],
    ['never', 'give a time'],
    ['25d', 'at most 24 days'],
  ])('of %j in the variable is refused with a cure', async (text, cure) => {
    vi.stubEnv('GREENROOM_RESET_AFTER', text)
    const check = resetOf({}, 'demo')
    await expect(check).rejects.toThrow(InvalidArgument)
    await expect(check).rejects.toThrow(/^GREENROOM_RESET_AFTER cannot be used: /)
    await expect(check).rejects.toThrow(cure)
  })

  test('in the variable yields to the option, and does not reach a private mesh', async () => {
    vi.stubEnv('GREENROOM_RESET_AFTER', 'nonsense')
    expect(await resetOf({ resetAfterMs: 7 }, 'demo')).toBe(7)
    expect(await resetOf({}, undefined)).toBeUndefined()
  })

  test.each([{ resetAfterMs: -1 }, { resetAfterMs: Number.NaN }, { resetAfterMs: '20s' }, { resetAfter: 20_000 }])(
    'is refused as %o, by the option’s name',
    async (options) => {
      const check = resetOf(options as ArbiterOptions, 'demo')
      await expect(check).rejects.toThrow(InvalidArgument)
      await expect(check).rejects.toThrow('resetAfterMs')
    },
  )

  test.each<[ArbiterOptions, Record<string, string>]>([
    [{ quorum: 3, resetAfterMs: 0 }, {}],
    [{ quorum: ['a'] }, { GREENROOM_RESET_AFTER: '20s' }],
    [{ resetAfterMs: 20_000 }, { GREENROOM_QUORUM: '3' }],
  ])('is refused beside a quorum: %j, %j', async (options, variables) => {
    for (const [name, text] of Object.entries(variables)) vi.stubEnv(name, text)
    await expect(resetOf(options, 'demo')).rejects.toThrow(/never reset.*GREENROOM_QUORUM.*GREENROOM_RESET_AFTER/)
  })
})
