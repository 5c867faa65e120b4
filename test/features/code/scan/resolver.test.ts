import { expect, test } from 'vitest'
import { type Files, layoutOf, ownPathsOf, packageAt } from './support/layouts.ts'

async function reachedIn(files: Files): Promise<string[]> {
  return ownPathsOf(await layoutOf(files).scan()).filter((path) => path !== 'main.ts' && !path.endsWith('package.json'))
}

const empty = (...names: string[]): Files => Object.fromEntries(names.map((name) => [name, '']))

test('own files leave out built-ins, installed packages and imports that do not resolve', async () => {
  const main =
    "import 'fs'; import 'node:none'; import 'zod'; import 'none'; import './none.ts'; import '#none'; import './a.ts'"
  expect(
    await reachedIn({ 'main.ts': main, 'a.ts': "import './main.ts'", ...packageAt('node_modules/zod', '1') }),
  ).toEqual(['a.ts'])
})

test('a TypeScript file reaches sources by the names that a child accepts', async () => {
  const main = "import './a.js'; import './b'; import './c'; import './d.mjs'; import './e%20f.ts?v=1'; import './g.js'"
  const files = ['a.ts', 'b.ts', 'c/index.ts', 'd.mts', 'e f.ts', 'g.js']
  expect(await reachedIn({ 'main.ts': main, ...empty(...files, 'g.ts') })).toEqual(files)
})

test('require tries extensions, main and index', async () => {
  const files = ['a.js', 'b.json', 'c/index.js', 'd/lib/start.js']
  const main = "require('./a'); require('./b'); require('./c'); require('./d')"
  expect(await reachedIn({ 'main.ts': main, 'd/package.json': { main: 'lib/start' }, ...empty(...files) })).toEqual(
    files,
  )
})

test("a sibling's exports are chosen by condition and by the longest pattern", async () => {
  const exports = {
    '.': { types: './no.ts', browser: './no.ts', node: { require: './cjs.cjs' }, default: './esm.ts' },
    './*': './any/*.ts',
    './deep/*': './deep/*.ts',
    './hidden/*': null,
  }
  const found = await reachedIn({
    'main.ts':
      "import '@my/lib'; require('@my/lib'); import '@my/lib/a'; import '@my/lib/deep/b'; import '@my/lib/hidden/c'",
    'node_modules/@my/lib': '-> ../../lib',
    'lib/package.json': { exports },
    ...empty(
      'lib/no.ts',
      'lib/cjs.cjs',
      'lib/esm.ts',
      'lib/any/a.ts',
      'lib/any/deep/b.ts',
      'lib/deep/b.ts',
      'lib/any/hidden/c.ts',
    ),
  })
  expect(found).toEqual(['lib/any/a.ts', 'lib/cjs.cjs', 'lib/deep/b.ts', 'lib/esm.ts'])
})

test('a package reaches its own files by its imports and its name, also with a byte order mark', async () => {
  const json = { name: 'app', exports: { './b': './b.ts' }, imports: { '#src/*': { import: './src/*' } } }
  const files = { 'package.json': `\uFEFF${JSON.stringify(json)}`, 'main.ts': "import '#src/a.ts'; import 'app/b'" }
  expect(await reachedIn({ ...files, ...empty('src/a.ts', 'b.ts') })).toEqual(['b.ts', 'src/a.ts'])
})
