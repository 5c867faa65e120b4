import { randomInt, randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { BulkStore } from '../../../../patterns/entity/store/format.ts'
import { openStore } from '../../../../patterns/entity/store/open-store.ts'
import type { StoredReceipt, StoredTimer, StoreWrite } from '../../../../patterns/entity/store/store.ts'

/** A path in a folder that is removed after the test. */
export function newFile(name: string = 'store.db'): string {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom störe '))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return join(folder, name)
}

/** Opens a store until the end of the test. */
export async function opened(url: string): Promise<BulkStore> {
  const store = await openStore(url)
  onTestFinished(async () => await store[Symbol.asyncDispose]())
  return store as BulkStore
}

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
export const textOf = (data: Uint8Array | undefined): string | undefined => data && new TextDecoder().decode(data)

/** By default it creates the row. */
export function write(path: string, fields: Partial<StoreWrite> = {}): StoreWrite {
  const nothing = { receipts: [], clearsTimers: false, deleteTimers: [], setTimers: [] }
  return { path, base: 0, rev: randomInt(1, 2 ** 47), version: 0, state: bytes(path), ...nothing, ...fields }
}

export function timer(path: string, name: string, fields: Partial<StoredTimer> = {}): StoredTimer {
  return { path, name, id: randomUUID(), due: 1, attempts: 0, error: '', body: bytes(name), ...fields }
}

export function receipt(id: string, expires: number = 2e12): StoredReceipt {
  return { id, expires, result: bytes(id) }
}
