import { link, stat, unlink } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import * as v from '../input/shapes.ts'
import { isSameProcess, ownStartTime } from '../system/platform.ts'
import { codeOf, notWritten, readPrivateFile, writeBeside } from './private-files.ts'

const MAX_LOCK_BYTES = 256
/** Attempts to take over a stale lock before assuming that another process is competing for it. */
const MAX_ATTEMPTS = 10

/** A lock file that names the owning process. */
export interface ProcessLock {
  /** Whether the file still names this process. */
  isHeld(): Promise<boolean>
  release(): Promise<void>
}

/** Paths that this process has locked, to distinguish them from its own leftover files. */
const held = new Set<string>()

/**
 * Locks a path, or returns the pid of the running process that holds it. A stale lock is taken over. All processes must
 * be in one pid namespace.
 */
export async function lockForProcess(path: string): Promise<ProcessLock | number> {
  const text = JSON.stringify({ pid: process.pid, startedAt: ownStartTime() })
  const temporary = await writeBeside(path, text, { flush: false })
  try {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      try {
        // Unlike a rename, a link never replaces another process's file.
        await link(temporary, path)
        held.add(path)
        return { isHeld: async () => (await read(path)) === text, release: async () => await release(path, text) }
      } catch (error) {
        if (codeOf(error) !== 'EEXIST') throw notWritten(path, error)
      }
      const state = await stateOf(path)
      const holder = state === 'stale' ? await removeStale(path) : state
      if (typeof holder === 'number') return holder
    }
    return ownerOf(await read(path))?.pid ?? 0
  } finally {
    await unlink(temporary).catch(() => {})
  }
}

/** Returns the pid of a lock's running owner. `changed` means that the lock was released or replaced meanwhile. */
async function stateOf(path: string): Promise<number | 'stale' | 'changed'> {
  const text = await read(path)
  const file = await stat(path).catch(() => undefined)
  if (text === undefined || file === undefined) return 'changed'
  const owner = ownerOf(text)
  const isOwn = owner?.pid === process.pid && owner.startedAt === ownStartTime()
  if (owner !== undefined && !isOwn && isSameProcess(owner.pid, owner.startedAt, file.mtimeMs) !== false)
    return owner.pid
  // The owner may have released the lock before it ended.
  if ((await read(path)) !== text) return 'changed'
  return isOwn && held.has(path) ? process.pid : 'stale'
}

/**
 * Removes a stale lock, or returns the pid of another process that is doing so. This takes a lock of its own, because the
 * slower of two processes would otherwise remove the faster one's new lock.
 */
async function removeStale(path: string): Promise<number | undefined> {
  const takeover = await lockForProcess(join(dirname(path), `.takeover-${basename(path)}`))
  if (typeof takeover === 'number') return takeover
  try {
    if ((await stateOf(path)) === 'stale') await unlink(path).catch(() => {})
    return undefined
  } finally {
    await takeover.release()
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
  // A file that is left behind is taken over as stale.
  if ((await read(path).catch(() => undefined)) === text) await unlink(path).catch(() => {})
}

async function read(path: string): Promise<string | undefined> {
  const bytes = await readPrivateFile(path, MAX_LOCK_BYTES)
  return bytes === undefined ? undefined : new TextDecoder().decode(bytes)
}

const ownerShape = v.object({ pid: v.integer(1), startedAt: v.lenient(v.string) })

function ownerOf(text: string | undefined): { pid: number; startedAt: string | null } | undefined {
  const owner = v.tryReadJson(ownerShape, text ?? '')
  return owner && { pid: owner.pid, startedAt: owner.startedAt ?? null }
}
