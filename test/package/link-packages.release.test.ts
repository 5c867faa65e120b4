import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { execute } from '../support/installed.ts'
import { writeFiles } from './support/workspace.ts'

const LINKER = new URL('../../startup/bundle/link-packages.ts', import.meta.url).href
const LINKED = `import { linkPackages } from '${LINKER}'
const script = (0, eval)(linkPackages(import.meta.dirname, { a: ['result'] }, false))
console.log(JSON.stringify(await script().a().result))`
const NATIVE = `console.log(JSON.stringify(await (await import('a')).result))`

/** Installs these files as the package `a`, and returns a function that runs a program beside it. */
async function install(files: Record<string, string>): Promise<(program: string) => Promise<string>> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'greenroom-link-')))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  await writeFiles(folder, { 'linked.mjs': LINKED, 'native.mjs': NATIVE })
  await writeFiles(join(folder, 'node_modules/a'), { 'package.json': '{"type":"module","exports":"./a.js"}', ...files })
  return async (program) => await execute(process.execPath, [program], folder)
}

test.each<[string, Record<string, string>]>([
  [
    'a binding that changes',
    {
      'a.js': `import { n, add } from './b.js'\nadd()\nexport const result = { n, m: [n] }`,
      'b.js': 'export let n = 0\nexport function add() { n++ }',
    },
  ],
  [
    'a cycle that calls a hoisted function',
    {
      'a.js': `import { early, B } from './b.js'\nexport function f() { return 1 }\nexport const result = [early, new B().x]`,
      'b.js': `import { f } from './a.js'\nexport const early = f()\nexport class B { x = f() }`,
    },
  ],
  [
    'the order of effects',
    {
      'a.js': `import './b.js'\nimport './c.js'\nexport const result = globalThis.order`,
      'b.js': `import './c.js'\nglobalThis.order.push('b')`,
      'c.js': `globalThis.order = ['c', typeof this]`,
    },
  ],
  [
    'namespaces, stars and defaults',
    {
      'a.js': `import * as b from './b.js'\nexport const result = [Object.keys(b), b.c.default, b['x y'], b.default()]`,
      'b.js': `export * from './c.js'\nexport * as c from './c.js'\nexport default () => 4`,
      'c.js': `const x = 2\nexport { x as 'x y' }\nexport default (3)`,
    },
  ],
  [
    'import() of a module',
    { 'a.js': `export const result = import('./b.js').then(({ b }) => b)`, 'b.js': 'export const b = 1' },
  ],
  [
    'comments, templates and text outside ASCII',
    {
      'a.js':
        '#!/bin/x\nconst é = `  /* 😀 */\n  ${1 /* a\n */}  // b`\nexport const result = [é, /  ü/.test("  ü")] // c',
    },
  ],
])('linked modules act as in Node with %s', async (_, files) => {
  const run = await install(files)
  expect(await run('linked.mjs')).toBe(await run('native.mjs'))
})

test.each([
  ['export const result = await 1', 'top-level await'],
  ['export const result = import.meta.dirname', 'import.meta'],
  ['export const result = (name) => import(name)', 'import(name)'],
  ['export const result = String.raw`é`', 'outside ASCII'],
  [`export { missing as result } from './b.js'`, 'does not export missing'],
  [`import { n } from './b.js'\nexport const result = (n) => n`, 'SyntaxError'],
])('the linker refuses %s', async (code, reason) => {
  const run = await install({ 'a.js': code, 'b.js': 'export let n = 0\nexport function add() { n++ }' })
  await expect(run('linked.mjs')).rejects.toThrow(reason)
})
