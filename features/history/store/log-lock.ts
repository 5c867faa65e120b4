import { hash } from 'node:crypto'
import { rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { clearTemporaryFiles, namesIn } from '../../../node/files/private-files.ts'
import { lockForProcess } from '../../../node/files/process-lock.ts'
import { pidScope } from '../../../node/system/platform.ts'
import { makeDirectory, unlessMissing } from './history-files.ts'

/** Milliseconds after which the lock of another boot or container is stale. Its pid means nothing here. */
const FOREIGN_LOCK_MS = 60_000

/** Folders that this process is locking or has locked. */
const busy = new Set<string>()

/** Runs `body` as the only writer of a log's folder. Returns undefined at once if there is another. */
export async function withLogLock<T>(folder: string, body: () => Promise<T>): Promise<T | undefined> {
  if (busy.has(folder)) return undefined
  busy.add(folder)
  try {
    await makeDirectory(folder)
    const name = `lock-${hash('sha256', pidScope()).slice(0, 16)}`
    const lock = await lockForProcess(join(folder, name))
    if (typeof lock === 'number') return undefined
    try {
      return (await hasForeignLock(folder, name)) || !(await lock.isHeld()) ? undefined : await body()
    } finally {
      await lock.release()
    }
  } finally {
    busy.delete(folder)
  }
}

async function hasForeignLock(folder: string, own: string): Promise<boolean> {
  const names = await namesIn(folder)
  for (const name of names.filter((one) => one.startsWith('lock-') && one !== own)) {
    const file = await unlessMissing(stat(join(folder, name)))
    if (file === undefined) continue
    if (Math.abs(Date.now() - file.mtimeMs) < FOREIGN_LOCK_MS) return true
    await rm(join(folder, name), { force: true })
  }
  await clearTemporaryFiles(folder, names)
  return false
}
