// It blocks once, because a test's fake clock would not wait for a file.
import { randomUUID } from 'node:crypto'
import { lstatSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { hostname, uptime } from 'node:os'
import { join } from 'node:path'
import { replaceTextFile } from '../../node/files/replace-file.ts'
import { isOwn, linuxPidScope, runtimeDirectory, userDirectory } from '../../node/system/platform.ts'

let scope: string | undefined

/** A text that only processes with comparable pids share. A host's name would not do: many Macs have the same. */
export function processScope(): string {
  scope ??= linuxPidScope() ?? readBootId() ?? randomUUID()
  return scope
}

/** Without Linux's boot id, a file holds a random one. */
function readBootId(): string | undefined {
  const folder = userDirectory(runtimeDirectory())
  const file = join(folder, '.boot-id')
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    if (!isOwn(lstatSync(folder))) return undefined
    const writtenAt = statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0
    // A file from before the boot may have come with a cloned disk.
    if (writtenAt < Date.now() - uptime() * 1_000) replaceTextFile(file, randomUUID())
    // The inode tells a copy from its original, and the name two machines that share the folder.
    return [readFileSync(file, 'utf8'), statSync(file).ino, hostname()].join(' ')
  } catch {
    // This process then shares its scope with no other, which only delays a takeover.
    return undefined
  }
}
