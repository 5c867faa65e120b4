import { readFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { expect, it } from 'vitest'
import { fromBytes, splitPath, unpack } from '../../../durable/store/format.ts'
import { newFile, opened } from './support.ts'

const VALUES = {
  plain: [undefined, null, true, -0, 1.5, Number.NaN, 2 ** 53, -(2n ** 70n), '007', 'é😀\0'],
  records: [{ a: 1 }, { a: 2 }],
  objects: [new Date(1e12), /a+/giu, new Map([[1, new Set(['x'])]])],
  bytes: [new Uint8Array([0, 255]), new Float64Array([0.5]), new BigInt64Array([-1n]), new ArrayBuffer(2)],
}

it('a stored file of format 1 opens with its values, timers and receipts', async () => {
  const file = newFile()
  const db = new DatabaseSync(file)
  db.exec(readFileSync(new URL('./format-1.sql', import.meta.url), 'utf8'))
  db.close()
  const store = await opened(`sqlite:${file}`)
  const { path } = (await store.list('cart/'))[0]!
  const [loaded] = await store.load([{ path, id: 'order-1', timer: 'timer:expire' }])
  const { state, receipt, timer } = loaded!
  expect([store.id, splitPath(path).key]).toEqual(['format-1', '007\0é'])
  expect(loaded).toMatchObject({ rev: 2 ** 52, version: 2, purged: 5, timer: { due: 2e12, attempts: 1, error: 'no' } })
  expect([state!, receipt!, timer!.body].map((bytes) => unpack(fromBytes(bytes)))).toEqual([VALUES, 7, ['expire', [1]]])
})
