import { expect, test } from 'vitest'
import { findImports } from '../../../../features/code/scan/find-imports.ts'

const specifiersIn = async (source: string): Promise<string[]> =>
  (await findImports(source, 'a.ts')).imports.map(({ kind, specifier }) => `${kind} ${specifier}`)

test.each([
  "import 'x'",
  '\uFEFF#!/usr/bin/env node\r\nimport a, * as b from "x"\r\n',
  "import { type A } from /* why */ 'x' with { type: 'json' }",
  "import type from 'x'",
  "import type, { a } from 'x'",
  "export type A = 1\nexport * as a from 'x'",
  'await import(`x`)',
  "import('x', { with: {} })",
  "import('x').then(use)",
  "import.meta.resolve('x')",
  "const a = `${await import('x')}`",
])('the scan finds the import in %j', async (source) => {
  expect(await specifiersIn(source)).toEqual(['import x'])
})

test.each([
  "const { A } = require('x')",
  "require('x').Class",
  "module.exports = { ...require('x') }",
  "import a = require('x')",
  "require.resolve('x')",
  "createRequire(import.meta.url)('x')",
])('the scan finds the require in %j', async (source) => {
  expect(await specifiersIn(source)).toEqual(['require x'])
})

test.each([
  "import type A from 'x'",
  "import type { A, B } from 'x'",
  "export type * from 'x'",
  "import type A = require('x')",
  "let a: typeof import('x')",
  "let a: import('x').A",
  "import('x' + name)",
  'import(`x${name}`)',
  "loader.require('x'); loader?.import('x'); Array.from('x')",
  "// import 'x'\n/* require('x') */ const a = \"import 'x'\", b = /import 'x'/",
])('the scan finds no import in %j', async (source) => {
  expect(await specifiersIn(source)).toEqual([])
})
