import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { writeFiles } from '../../package/support/workspace.ts'
import { execute } from '../../support/installed.ts'
import type { Outcome } from './fixtures/link-samples.ts'

type Files = Record<string, string>

/** Packages whose `a.js` exports a `result`. */
const LINKABLE: [subject: string, files: Files][] = [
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
  [
    'an anonymous default function that a cycle calls early',
    {
      'a.js': `import { early } from './b.js'\nexport default function() { return 1 }\n[early].join()\nexport const result = early`,
      'b.js': `import f from './a.js'\nexport const early = [f(), f.name]`,
    },
  ],
  [
    'the names of anonymous defaults',
    {
      'a.js': `${['b', 'c', 'd', 'e'].map((name) => `import ${name} from './${name}.js'\n`).join('')}export const result = [b, c, d, e].map((f) => f.name)`,
      'b.js': 'export default class {}\n[].join()',
      'c.js': 'export default () => {};',
      'd.js': 'export default async function  *  () {}',
      'e.js': 'export default (function own() {}) // a comment',
    },
  ],
  [
    '`this` in a call of an import that changes',
    {
      'a.js': `import { f } from './b.js'\nconst all = []\nf()\nexport const result = [f(), f?.(), (f)(), f\`\`, typeof new f()]`,
      'b.js': 'export let f = function () { return typeof this }\nexport function set(g) { f = g }',
    },
  ],
  [
    'the shape of a namespace',
    {
      'a.js': `import * as b from './b.js'\nimport * as os from 'node:os'
        const shape = (all) => [Object.getPrototypeOf(all), all[Symbol.toStringTag], Object.isExtensible(all),
          'toString' in all, Reflect.set(all, 'x', 2), Reflect.deleteProperty(all, 'default'), Object.keys(all)]
        export const result = [shape(b), shape(os)]`,
      'b.js': 'export const x = 1\nexport default 2',
    },
  ],
  [
    'a name that two stars export',
    {
      'a.js': `import * as b from './b.js'\nexport const result = { ...b }`,
      'b.js': `export * from './c.js'\nexport * from './d.js'`,
      'c.js': `export const both = 1, same = 2\nexport { same as alias }`,
      'd.js': `export const both = 3\nexport { alias as same } from './c.js'`,
    },
  ],
  [
    'another import() of a module that has failed, of its cycle and of its importer',
    {
      'a.js': `const failure = (loading) => loading.then(() => 'loaded', (error) => error)
        export const result = (async () => {
          const first = await failure(import('./b.js'))
          const later = [await failure(import('./b.js')), await failure(import('./c.js')), await failure(import('./d.js'))]
          return [first.message, ...later.map((error) => error === first)]
        })()`,
      'b.js': `import './c.js'\nthrow new Error('broken')`,
      'c.js': `import './b.js'`,
      'd.js': `import './b.js'`,
    },
  ],
  [
    'an unused module of a package that declares no side effects',
    {
      'package.json': '{"type":"module","exports":"./a.js","sideEffects":false}',
      'a.js': `import { effects } from './b.js'\nexport { unused } from './c.js'\nexport const result = effects`,
      'b.js': 'export const effects = []',
      'c.js': `import { effects } from './b.js'\neffects.push('c')\nexport const unused = 1`,
    },
  ],
]

/** The code of `a.js`, beside a `b.js` whose export `n` changes, and a `c.js` with stars of two `n`s. */
const REFUSED: [code: string, reason: string][] = [
  ['export const result = await 1', 'top-level await'],
  ['export const result = import.meta.dirname', 'import.meta'],
  ['export const result = (name) => import(name)', 'import(name)'],
  ['export const result = String.raw`é`', 'outside ASCII'],
  [`export { missing as result } from './b.js'`, 'does not export missing'],
  [`import { n } from './b.js'\nexport const result = (n) => n`, 'SyntaxError'],
  [`export { n as result } from './c.js'`, 'conflicting star exports for n'],
  [`export { missing } from './b.js'\nexport const result = 1`, 'does not export missing'],
  ['export const result = () => typeof arguments', 'arguments'],
  [`import { n } from './b.js'\nexport const result = eval('n')`, 'eval'],
]

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'greenroom-link-')))
const outcomes = new Map<string, Outcome>()

// The linker hooks Node's resolver, so it needs a process of its own. One serves all samples.
beforeAll(async () => {
  const changing = 'export let n = 0\nexport function add() { n++ }'
  const beside = { 'b.js': changing, 'c.js': `export * from './b.js'\nexport * from './d.js'`, 'd.js': changing }
  const samples = [...LINKABLE, ...REFUSED.map(([code]) => [code, { 'a.js': code, ...beside }] as const)]
  const projects = samples.map((_, index) => join(folder, String(index)))
  const manifest = { 'package.json': '{"type":"module","exports":"./a.js"}' }
  for (const [index, [, files]] of samples.entries())
    await writeFiles(join(projects[index]!, 'node_modules/a'), { ...manifest, ...files })
  const program = join(import.meta.dirname, 'fixtures/link-samples.ts')
  const results = JSON.parse(await execute(process.execPath, [program, ...projects], folder)) as Outcome[]
  for (const [index, [name]] of samples.entries()) outcomes.set(name, results[index]!)
})
afterAll(() => rmSync(folder, { recursive: true }))

test.each(LINKABLE)('linked modules act as in Node with %s', (subject) => {
  const { native } = outcomes.get(subject)!
  expect(native).toBeDefined()
  expect(outcomes.get(subject)).toEqual({ linked: native, native })
})

test.each(REFUSED)('the linker refuses %s', (code, reason) => {
  expect(outcomes.get(code)).toEqual({ refusal: expect.stringContaining(reason) })
})
