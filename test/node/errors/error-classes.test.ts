// Isolated: it fills the process's table of error classes.
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { runInNewContext } from 'node:vm'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  classId,
  errorClass,
  MAX_CLASS_ID,
  MAX_ERROR_CLASSES,
  registerError,
} from '../../../node/errors/error-classes.ts'
import * as errors from '../../../node/errors/errors.ts'
import * as shop from '../fixtures/shop.ts'

const { Cancelled, DeadlineExceeded, GreenroomError, InvalidArgument } = errors

test('built-in and greenroom classes are registered from the start', () => {
  expect(errorClass('RangeError')).toBe(RangeError)
  expect(errorClass('AggregateError')).toBe(AggregateError)
  expect(errorClass('DOMException')).toBe(DOMException)
  expect(errorClass('greenroom/DeadlineExceeded')).toBe(DeadlineExceeded)
})

test('a greenroom class is registered only under its prefixed id', () => {
  expect(errorClass('Cancelled')).toBeUndefined()
  expect(classId(Cancelled.prototype)).toBe('greenroom/Cancelled')
  class Impostor extends Error {}
  Object.defineProperty(Impostor, 'name', { value: 'greenroom/Cancelled' })
  expect(classId(Impostor.prototype)).toBeUndefined()
})

test('registering a class by name is idempotent', () => {
  class Rained extends Error {}
  registerError(Rained)
  registerError(Rained)
  expect(errorClass('Rained')).toBe(Rained)
  expect(classId(Rained.prototype)).toBe('Rained')
})

test('two classes with the same name need explicit ids', () => {
  const first = { Twice: class Twice extends Error {} }.Twice
  const second = {
    Twice: class Twice extends Error {
      second = true
    },
  }.Twice
  const third = { Twice: class Twice extends RangeError {} }.Twice
  registerError(first)
  for (const other of [second, third]) {
    expect(() => registerError(other)).toThrow('another error class is named Twice: give registerError an id')
    expect(errorClass('Twice')).toBe(first)
  }
  registerError(second, 'second/Twice')
  registerError(third, 'third/Twice')
  expect(errorClass('second/Twice')).toBe(second)
  expect(new first()).not.toBeInstanceOf(second)
  expect(new third()).not.toBeInstanceOf(first)
})

test.each([
  'class f extends Error{}',
  'class ft extends Error {}',
  'class Aee extends Error{}',
  'class Busy$1 extends Error {}',
])('a class that a bundler has renamed needs an id, which keeps it apart: %s', (source) => {
  const [One, Other] = [1, 2].map(() => runInNewContext(`(${source})`, { Error }) as typeof Error)
  expect(() => registerError(One!)).toThrow(/give it an id, as in registerError/)
  expect(errorClass(One!.name)).toBeUndefined()
  registerError(One!, `one/${source}`)
  registerError(Other!, `other/${source}`)
  expect(new One!()).not.toBeInstanceOf(Other)
})

function registerSource(source: string) {
  using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  const Class = runInNewContext(`(${source})`, { Error, __name() {} }) as typeof Error
  registerError(Class)
  expect(errorClass(Class.name)).toBe(Class)
  return warn.mock.calls.flat()
}

test.each(['A', 'Xe', 'Bad'])(
  'the name %s may be written or minified: it warns, and no other class travels by it',
  (name) => {
    const source = `class ${name} extends Error {}`
    expect(registerSource(source)).toEqual([expect.stringContaining('give it an id')])
    expect(classId(runInNewContext(`(${source}).prototype`, { Error }) as object)).toBeUndefined()
  },
)

test('two classes with a short name are no copies', () => {
  registerSource('class DB extends Error {}')
  expect(() => registerSource('class DB extends Error {}')).toThrow(/give registerError an id/)
})

test.each(['class Kept extends Error{}', 'class Err extends Error{static{__name(this,"Err")}}'])(
  'a written name needs no id: %s',
  (source) => {
    expect(registerSource(source)).toEqual([])
  },
)

test('a class has one id', () => {
  class Once extends Error {}
  registerError(Once, 'one/Once')
  registerError(Once, 'one/Once')
  registerError(Once)
  expect(() => registerError(Once, 'two/Once')).toThrow("it is known as 'one/Once' already")
  expect(errorClass('Once')).toBeUndefined()
})

test.each(['RangeError', 'DOMException', 'greenroom/Cancelled', 'greenroom/anything'])(
  'the id %s cannot be taken',
  (id) => {
    const Impostor = class extends Error {}
    expect(() => registerError(Impostor, id)).toThrow(InvalidArgument)
    Object.defineProperty(Impostor, 'name', { value: id })
    expect(() => registerError(Impostor)).toThrow(InvalidArgument)
  },
)

test('a built-in is recognised across realms, but not by name alone', () => {
  const Other = { RangeError: class RangeError extends Error {} }.RangeError
  expect(classId(Other.prototype)).toBeUndefined()
  expect(classId(runInNewContext('RangeError.prototype') as object)).toBe('RangeError')
})

describe('copies of a module', () => {
  const load = async (query: string): Promise<typeof shop> =>
    (await import(`../fixtures/shop.ts?${query}`)) as typeof shop

  test('share a class: instanceof holds across all copies', async () => {
    const copies = [shop, await load('copy=1'), await load('copy=2')]
    expect(new Set(copies.map((copy) => copy.SoldOut)).size).toBe(3)
    for (const thrower of copies)
      for (const catcher of copies) {
        expect(catcher.isSoldOut(new thrower.SoldOut())).toBe(true)
        expect(new thrower.Closed()).toBeInstanceOf(catcher.Closed)
        expect(new thrower.VerySoldOut()).toBeInstanceOf(catcher.SoldOut)
      }
    expect(classId(copies[2]!.SoldOut.prototype)).toBe('SoldOut')
    expect(copies.map((copy) => copy.SoldOut)).toContain(errorClass('SoldOut'))
  })

  test('do not affect instanceof for other values, other classes or unregistered subclasses', async () => {
    const copy = await load('copy=3')
    const others = [undefined, null, 1, 'SoldOut', {}, Object.create(null), new Error('x'), new shop.Closed()]
    for (const other of others) expect(other).not.toBeInstanceOf(copy.SoldOut)
    expect(new copy.SoldOut()).not.toBeInstanceOf(copy.VerySoldOut)
    expect(new shop.VerySoldOut()).not.toBeInstanceOf(copy.VerySoldOut)
    expect(new copy.VerySoldOut()).toBeInstanceOf(copy.VerySoldOut)
    expect(new shop.SoldOut()).not.toBeInstanceOf(RangeError)
  })

  test('a class without copies is left as it is', () => {
    class Alone extends Error {}
    registerError(Alone)
    expect(Object.hasOwn(Alone, Symbol.hasInstance)).toBe(false)
  })

  test('a frozen class, or one with its own Symbol.hasInstance, is left unchanged', () => {
    const make = (): typeof Error => class Frozen extends Error {} as typeof Error
    const [one, two] = [Object.freeze(make()), make()]
    Object.defineProperty(two, Symbol.hasInstance, { value: () => 'mine' })
    registerError(one, 'test/Frozen')
    registerError(two, 'test/Frozen')
    expect(Object.hasOwn(one, Symbol.hasInstance)).toBe(false)
    expect(new Error('x')).toBeInstanceOf(two)
  })
})

describe('copies of greenroom', () => {
  /** The folder that classes are in, loaded once more from another place. */
  async function loadCopy(): Promise<{ errors: typeof errors; registerError: typeof registerError }> {
    const folder = mkdtempSync(join(tmpdir(), 'greenroom-copy-'))
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    cpSync(new URL('../../../node', import.meta.url), join(folder, 'node'), { recursive: true })
    const url = (file: string): string => pathToFileURL(join(folder, 'node', 'errors', file)).href
    const copy = (await import(url('error-classes.ts'))) as { registerError: typeof registerError }
    return { errors: (await import(url('errors.ts'))) as typeof errors, registerError: copy.registerError }
  }

  test('recognise each other’s errors', async () => {
    const copy = await loadCopy()
    expect(copy.errors.Cancelled).not.toBe(Cancelled)
    const theirs = new copy.errors.Cancelled('donny', 'enough')
    expect(theirs).toBeInstanceOf(Cancelled)
    expect(theirs).toBeInstanceOf(GreenroomError)
    expect(theirs).not.toBeInstanceOf(DeadlineExceeded)
    expect(new Cancelled('donny', 'enough')).toBeInstanceOf(copy.errors.Cancelled)
    expect(new DeadlineExceeded(1)).toBeInstanceOf(copy.errors.GreenroomError)
    expect(errorClass('greenroom/Cancelled')).toBe(Cancelled)
  })

  test('share registered classes', async () => {
    const copy = await loadCopy()
    class Elsewhere extends copy.errors.GreenroomError {}
    copy.registerError(Elsewhere)
    expect(errorClass('Elsewhere')).toBe(Elsewhere)
  })
})

test.each([
  ['a class that is no Error', class Film {}, 'a class that extends Error'],
  ['no class', 'SoldOut', 'a class that extends Error'],
  ['an arrow function', () => {}, 'a class that extends Error'],
  ['Error itself', Error, 'a class that extends Error'],
  ['a class without a name', class extends Error {}, 'a class with a name'],
])('%s is refused', (_, Class, message) => {
  if (message.includes('name')) Object.defineProperty(Class, 'name', { value: '' })
  expect(() => registerError(Class as never)).toThrow(message)
})

test.each(['', 'x'.repeat(MAX_CLASS_ID + 1), 7])('the id %j is refused', (id) => {
  expect(() => registerError(class Named extends Error {}, id as string)).toThrow(InvalidArgument)
})

test('registering more than MAX_ERROR_CLASSES throws', () => {
  const register = (): void => {
    for (let i = 0; i <= MAX_ERROR_CLASSES; i++) registerError({ [`Error${i}`]: class extends Error {} }[`Error${i}`]!)
  }
  expect(register).toThrow(`more than ${MAX_ERROR_CLASSES} error classes are registered`)
})

test.each(['__proto__', 'constructor', 'toString', 'hasOwnProperty', 'globalThis', ''])(
  'the name %j from a peer resolves to no class',
  (name) => {
    expect(errorClass(name)).toBeUndefined()
  },
)
