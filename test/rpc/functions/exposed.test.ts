import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { InvalidArgument, NotExposed } from '../../../node/errors/errors.ts'
import {
  expose,
  exposedFunction,
  exposedNamespace,
  MAX_FUNCTION_ID,
  checkModules,
} from '../../../rpc/functions/exposed.ts'
import { add, count, notExposed, stage, ticker } from '../fixtures/stage.ts'

const url = (name: string): { url: string } => ({ url: `file:///nowhere/${name}.ts` })

test('an exposed function maps to namespace#name and its kind', () => {
  expect(exposedFunction(add)).toMatchObject({ id: 'stage#add', kind: 'value', module: stage })
  expect(exposedFunction(count)).toMatchObject({ id: 'stage#count', kind: 'stream' })
  expect(exposedFunction(ticker)).toMatchObject({ id: 'stage#ticker', kind: 'value' })
  expect(exposedNamespace('stage')?.get('add')?.call).toBe(add)
})

test('the module names its namespace and where an actor on this host imports it from', () => {
  expect(stage).toEqual({ namespace: 'stage', url: new URL('../fixtures/stage.ts', import.meta.url).href })
})

test('without a namespace it is the name of the package and the path in it', () => {
  const here = pathToFileURL(import.meta.filename).href
  expect(expose({ url: here }, {}).namespace).toBe('greenroom/test/rpc/functions/exposed.test')
})

test('a function that nobody exposed is refused, and the error says what to write', () => {
  expect(() => exposedFunction(notExposed)).toThrow(NotExposed)
  expect(() => exposedFunction(notExposed)).toThrow('call expose(import.meta, { notExposed }) in its module')
  expect(() => exposedFunction(() => {})).toThrow('an anonymous function is not exposed')
})

test.each([['hi'], [undefined], [{ call: 1 }]])('%j is refused as not a function', (value) => {
  expect(() => exposedFunction(value as never)).toThrow('a call takes the function itself')
})

test('modules must be results of expose()', () => {
  for (const modules of ['./film.ts', ['./film.ts'], [undefined], { url: 'x', namespace: 'y' }])
    expect(() => checkModules(modules as never)).toThrow('modules must be an array of expose(import.meta, …) results')
})

test('a module may call expose() several times, also when reimported with a query', () => {
  const first = expose(url('twice'), { a: () => 1 }, 'twice')
  const second = expose({ url: `${url('twice').url}?again` }, { b: () => 2 }, 'twice')
  expect(second).toEqual(first)
  expect([...(exposedNamespace('twice')?.keys() ?? [])]).toEqual(['a', 'b'])
})

test('two functions of a module cannot have one name, and the first one keeps it', () => {
  const meta = url('names')
  const [one, other] = [function one(): void {}, function other(): void {}]
  expose(meta, { f: one }, 'names')
  expect(() => expose(meta, { f: other }, 'names')).toThrow(
    'names#f is exposed as both the function one and the function other',
  )
  expect(exposedNamespace('names')?.get('f')?.call).toBe(one)
})

test('the same function may be exposed again, and another copy of the module takes over', () => {
  const make = (): (() => void) => function f(): void {}
  const [f, copy] = [make(), make()]
  const meta = url('copied')
  for (let i = 0; i < 2; i++) expose(meta, { f }, 'copied')
  for (const again of [url('copied'), { url: `${meta.url}?again` }]) expose(again, { f: copy }, 'copied')
  expect(exposedNamespace('copied')?.get('f')?.call).toBe(copy)
  expect([exposedFunction(f).id, exposedFunction(copy).id]).toEqual(['copied#f', 'copied#f'])
})

test('two modules cannot have one namespace', () => {
  expose(url('one'), {}, 'taken')
  expect(() => expose(url('other'), {}, 'taken')).toThrow(/other\.ts and .*one\.ts both expose 'taken'/)
})

test.each([
  ['an empty namespace', '', { a: () => 1 }],
  ['a namespace with a #', 'a#b', { a: () => 1 }],
  ['a function name with a #', 'x', { 'a#b': expose }],
  ['a function without a name', 'x', { '': expose }],
  ['what is no function', 'refused', { a: 1 as never }],
  ['an id that is too long', 'refused', { ['x'.repeat(MAX_FUNCTION_ID)]: () => 1 }],
])('%s is refused', (_, namespace, functions) => {
  expect(() => expose(url('refused'), functions, namespace)).toThrow(InvalidArgument)
})

test('a wrong import.meta or an unnamed function is refused with advice', () => {
  expect(() => expose(import.meta.url as never, {})).toThrow(/expose takes import.meta first, got 'file:/)
  expect(() => expose(import.meta, expose as never)).toThrow(
    /expose takes functions by name, as in { hi }, got \[Function/,
  )
})

test('a module that is no file needs a namespace', () => {
  expect(() => expose({ url: 'data:text/javascript,' }, {})).toThrow('give expose() a namespace')
})

test("a module with a '#' in its path needs a namespace", () => {
  const { href } = pathToFileURL(join(import.meta.dirname, 'take #2', 'film.ts'))
  expect(() => expose({ url: href }, {})).toThrow(
    "the path test/rpc/functions/take #2/film.ts contains '#', which is not allowed in a namespace: give expose() a namespace as its third argument",
  )
  expect(expose({ url: href }, {}, 'take 2').namespace).toBe('take 2')
})
