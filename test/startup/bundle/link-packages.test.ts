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
]

/** The code of `a.js`, beside a `b.js` whose export `n` changes. */
const REFUSED: [code: string, reason: string][] = [
  ['export const result = await 1', 'top-level await'],
  ['export const result = import.meta.dirname', 'import.meta'],
  ['export const result = (name) => import(name)', 'import(name)'],
  ['export const result = String.raw`é`', 'outside ASCII'],
  [`export { missing as result } from './b.js'`, 'does not export missing'],
  [`import { n } from './b.js'\nexport const result = (n) => n`, 'SyntaxError'],
]

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'greenroom-link-')))
const outcomes = new Map<string, Outcome>()

// The linker hooks Node's resolver, so it needs a process of its own. One serves all samples.
beforeAll(async () => {
  const changing = 'export let n = 0\nexport function add() { n++ }'
  const samples = [...LINKABLE, ...REFUSED.map(([code]) => [code, { 'a.js': code, 'b.js': changing }] as const)]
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
