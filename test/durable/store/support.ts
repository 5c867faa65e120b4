import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { BulkStore } from '../../../durable/store/format.ts'
import { openStore } from '../../../durable/store/open-store.ts'

export { bytes, receipt, timer, write } from '../../../testing/store-contract/samples.ts'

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
