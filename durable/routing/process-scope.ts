import { randomBytes } from 'node:crypto'
import { rm, stat } from 'node:fs/promises'
import { hostname, uptime } from 'node:os'
import { join } from 'node:path'
import { openPrivateDirectory, readOrCreate, unlessMissing } from '../../node/files/private-files.ts'
import { linuxPidScope, runtimeDirectory, userDirectory } from '../../node/system/platform.ts'

const ID_BYTES = 16

let scope: Promise<string> | undefined

/** A text that only processes with comparable pids share. A host's name would not do: many Macs have the same. */
export async function processScope(): Promise<string> {
  // Without the file, this process shares its scope with no other. That only delays a takeover.
  scope ??= readScope().catch(() => randomBytes(ID_BYTES).toString('hex'))
  return await scope
}

/** Without Linux's boot id, a file holds a random one. */
async function readScope(): Promise<string> {
  const ofLinux = linuxPidScope()
  if (ofLinux !== undefined) return ofLinux
  const file = join(await openPrivateDirectory(userDirectory(runtimeDirectory())), '.boot-id')
  // A file from before the boot may have come with a cloned disk.
  const found = await unlessMissing(stat(file))
  if (found !== undefined && found.mtimeMs < Date.now() - uptime() * 1_000) await rm(file, { force: true })
  const id = await readOrCreate(file, () => randomBytes(ID_BYTES), ID_BYTES)
  // The inode tells a copy from its original, and the name two machines that share the folder.
  return [Buffer.from(id).toString('hex'), (await stat(file)).ino, hostname()].join(' ')
}
