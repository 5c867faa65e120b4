import { runInThisContext } from 'node:vm'
import { expect, test } from 'vitest'
import { valueOf } from '../../../features/debug/agent/expressions.ts'

test.each([
  ['const a = await Promise.resolve(4); a', 4],
  ['const a = await 4; a + 1;', 5],
  ['const a = 4; await Promise.resolve(a)', 4],
  ['const a = await 4; { a }', { a: 4 }],
  ["const a = await 'x;y'; a.split(';')", ['x', 'y']],
  ['let a = 0; for (let i = 0; i < 3; i++) a += await i; a', 3],
  ['const a = await 4; (() => { const b = a; return b })()', 4],
  ['const a = await 4; a // not; this', 4],
  ['const a = await 4 // not; a', undefined],
  ['const a = await 4; const b = a', undefined],
  ['await later(); function later() {}', undefined],
])('statements with await have the value of a final expression: %s', async (code, value) => {
  expect(await runInThisContext(valueOf(code))).toEqual(value)
})

test.each([
  ['this.#p + 1', 5],
  ['await this.#p; this.#p + 1', 5],
  ['const a = await this.#p; if (a) this.#p++', undefined],
])('private names work in typed code: %s', async (code, value) => {
  expect(await runInThisContext(`new (class { #p = 4; run() { return ${valueOf(code)} } })().run()`)).toBe(value)
})
