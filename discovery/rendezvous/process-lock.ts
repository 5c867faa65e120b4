import { link, open, stat, unlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isSameProcess, ownStartTime } from '../../node/system/platform.ts'
import { codeOf, readPrivateFile, temporaryName } from './private-files.ts'

/** Bytes of a lock file. */
const MAX_LOCK_BYTES = 256
/** How often a lock that is left by a dead process is taken away before somebody else must be at it. */
const MAX_ATTEMPTS = 10

/** A file that says which process of this machine something belongs to. */
export interface ProcessLock {
  /** Whether it still says so. */
  isHeld(): Promise<boolean>
  release(): Promise<void>
}

/** Those of this process, by path: what a lost one left behind is told apart from what is in use here. */
const held = new Set<string>()

/**
 * Locks a path for this process; gives the pid of the one that has it instead, if it runs. A lock whose process is
 * gone is taken over. The processes have to see each other's pids: one machine, one pid namespace.
 */
export async function lockForProcess(path: string): Promise<ProcessLock | number> {
  const text = JSON.stringify({ pid: process.pid, startedAt: ownStartTime() })
  const temporary = join(dirname(path), temporaryName())
  const handle = await open(temporary, 'wx', 0o600)
  try {
    await handle.writeFile(text)
  } finally {
    await handle.close()
  }
  try {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      try {
        // unlike a rename, a link never replaces what another process has put there
        await link(temporary, path)
        held.add(path)
        return { isHeld: async () => (await read(path)) === text, release: async () => await release(path, text) }
      } catch (error) {
        if (codeOf(error) !== 'EEXIST') throw error
      }
      const there = await read(path)
      const owner = await lockHolder(path)
      const here = owner?.pid === process.pid && owner.startedAt === ownStartTime()
      if (owner !== undefined && (!here || held.has(path))) return owner.pid
      if ((await read(path)) === there) await unlink(path).catch(() => {})
    }
    return ownerOf(await read(path))?.pid ?? 0
  } finally {
    await unlink(temporary)
  }
}

/** The running process that holds a lock. */
export interface LockHolder {
  readonly pid: number
  readonly startedAt: string | null
  /** False if the system cannot rule out that the pid was reused. */
  readonly isVerified: boolean
}

/** Reads who holds a lock; undefined if there is none or its process is gone. */
export async function lockHolder(path: string): Promise<LockHolder | undefined> {
  const owner = ownerOf(await read(path))
  const file = await stat(path).catch(() => undefined)
  if (owner === undefined || file === undefined) return undefined
  const isSame = isSameProcess(owner.pid, owner.startedAt, file.mtimeMs)
  return isSame === false ? undefined : { ...owner, isVerified: isSame === true }
}

async function release(path: string, text: string): Promise<void> {
  held.delete(path)
  if ((await read(path)) === text) await unlink(path).catch(() => {})
}

async function read(path: string): Promise<string | undefined> {
  const bytes = await readPrivateFile(path, MAX_LOCK_BYTES)
  return bytes === undefined ? undefined : new TextDecoder().decode(bytes)
}

function ownerOf(text: string | undefined): { pid: number; startedAt: string | null } | undefined {
  try {
    const { pid, startedAt } = JSON.parse(text ?? '') as { pid?: unknown; startedAt?: unknown }
    if (!Number.isSafeInteger(pid) || (pid as number) < 1) return undefined
    return { pid: pid as number, startedAt: typeof startedAt === 'string' ? startedAt : null }
  } catch {
    return undefined
  }
}
