import { once } from 'node:events'
import { chmod } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { codeOf, isDenied } from '../../node/files/private-files.ts'
import { lockForProcess, type LockHolder, lockHolder, type ProcessLock } from '../../node/files/process-lock.ts'
import { MAX_PATH_BYTES, removeIfStale } from '../../node/files/socket-files.ts'
import { RESCAN_MS } from '../../discovery/rendezvous/rendezvous.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { isRunning, stopProcess } from '../../node/system/platform.ts'

/** Milliseconds to wait for the resident root to exit after SIGTERM, and again after SIGKILL. */
const END_MS = 5_000
const POLL_MS = 20
const LOCK_FILE = 'host-peer.json'
const LOCK_SOCKET = 'up.sock'

/**
 * Marks this process as the resident root in each rendezvous folder, and again whenever a cleaner removes a mark.
 * Returns the function that unlocks.
 *
 * @throws GreenroomError `ALREADY_UP`
 */
export async function lockResidentRoot(mesh: string, folders: readonly string[]): Promise<() => Promise<void>> {
  const socket = await lockAgainstContainers(mesh, folders)
  const locks = new Map<string, ProcessLock>()
  const acquire = async (): Promise<void> => {
    // The last folder is common to all runtime directories, so it decides a race.
    for (const folder of folders.toReversed()) {
      if ((await locks.get(folder)?.isHeld()) === true) continue
      const lock = await lockForProcess(join(folder, LOCK_FILE)).catch((error: unknown) => {
        if (!isDenied(error)) throw error
        return undefined
      })
      if (typeof lock === 'number') throw alreadyUp(lock, mesh)
      if (lock !== undefined) locks.set(folder, lock)
    }
  }
  const release = async (): Promise<void> => {
    for (const lock of locks.values()) await lock.release()
    locks.clear()
    socket?.close()
  }
  try {
    await acquire()
  } catch (error) {
    await release()
    throw error
  }
  let renewing: Promise<void> | undefined
  const timer = setInterval(() => {
    // A failure is tried again at the next tick.
    renewing ??= acquire()
      .catch(() => {})
      .finally(() => {
        renewing = undefined
      })
  }, RESCAN_MS).unref()
  return async () => {
    clearInterval(timer)
    await renewing
    await release()
  }
}

/**
 * Listens on a socket in the runtime folder. A pid means nothing in another container that shares the folder, but the
 * socket answers there too, for as long as this process lives.
 *
 * @throws GreenroomError `ALREADY_UP`
 */
async function lockAgainstContainers(mesh: string, folders: readonly string[]): Promise<Server | undefined> {
  const path = join(folders[0]!, LOCK_SOCKET)
  if (process.platform !== 'linux' || Buffer.byteLength(path) > MAX_PATH_BYTES) return undefined
  await removeIfStale(path)
  // A failed accept, as when descriptors run out, must not end the process.
  const server = createServer((probe) => probe.destroy()).on('error', () => {})
  try {
    await once(server.listen({ path, exclusive: true }).unref(), 'listening')
    // The folder is private, so a file system without modes does no harm.
    await chmod(path, 0o600).catch(() => {})
    return server
  } catch (error) {
    // Where the folder can hold no socket, the pid must do.
    if (codeOf(error) !== 'EADDRINUSE') return undefined
  }
  const holder = await residentRootIn(folders)
  if (holder !== undefined) throw alreadyUp(holder.pid, mesh)
  const what = `another process or container with ${folders[0]} is the resident root of mesh '${mesh}' already`
  throw new GreenroomError('ALREADY_UP', `${what}: stop it, or give each container its own volume`)
}

export function alreadyUp(pid: number, mesh: string): GreenroomError {
  const cure = `to change its options, first stop it with 'kill ${pid}', or through its service manager`
  const what = `process ${pid} is the resident root of this machine in mesh '${mesh}' already`
  return new GreenroomError('ALREADY_UP', `${what}: ${cure}`)
}

/** Returns the resident root's process, if one is running. */
export async function residentRootIn(folders: readonly string[]): Promise<LockHolder | undefined> {
  for (const folder of folders) {
    const holder = await lockHolder(join(folder, LOCK_FILE))
    if (holder !== undefined) return holder
  }
  return undefined
}

/**
 * Stops the resident root.
 *
 * @param drainMs extra time before SIGKILL
 * @throws GreenroomError `MESH_IN_USE` if its pid may belong to another program by now
 */
export async function endResidentRoot(folders: readonly string[], drainMs: number): Promise<void> {
  const peer = await residentRootIn(folders)
  if (peer === undefined) return
  const { pid, startedAt, isVerified } = peer
  if (!isVerified) {
    throw new GreenroomError(
      'MESH_IN_USE',
      `cannot verify that process ${pid} is still the resident root: stop it if it is, otherwise remove ${LOCK_FILE} from ${folders.join(' and ')}`,
    )
  }
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    stopProcess(pid, startedAt, signal)
    const deadline = performance.now() + END_MS + (signal === 'SIGTERM' ? drainMs : 0)
    do {
      await delay(POLL_MS)
      if (!isRunning(pid, startedAt)) return
    } while (performance.now() < deadline)
  }
}
