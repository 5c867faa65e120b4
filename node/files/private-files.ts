import { randomBytes } from 'node:crypto'
import { constants, fdatasync, fsync, type Stats } from 'node:fs'
import { type FileHandle, link, lstat, mkdir, open, readdir, rename, rm, unlink, writeFile } from 'node:fs/promises'
import { constants as system } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { GreenroomError, describeError } from '../errors/errors.ts'
import { isOwn, isRunning, isSharingViolation, othersMay, ownStartTime } from '../system/platform.ts'
import { shortageOf } from '../system/shortage.ts'
import { isError } from '../errors/is-error.ts'

/** How often a rename is tried while its target is open on Windows, and the pause in milliseconds. */
const RENAME_ATTEMPTS = 100
const RENAME_PAUSE_MS = 20
const FREE_SPACE = 'free some space on its disk, or raise the quota'

/** Node's permission model disables `fsync`, also in an audit. A file is then written through, and no folder is flushed. */
export const canFlush: boolean = process.permission === undefined
const WRITE_THROUGH: number = canFlush ? 0 : constants.O_SYNC
/** The flags `wx`, for a file that is to be flushed. */
export const NEW_FILE: number = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | WRITE_THROUGH

/**
 * Creates a directory that only this user can access, or checks an existing one. Returns its path.
 *
 * @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE`
 */
export async function openPrivateDirectory(path: string): Promise<string> {
  try {
    await mkdir(path, { mode: 0o700 })
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') {
      throw unusable(
        `${path} cannot be created`,
        error,
        `${howToWrite(dirname(path), error)}, or set XDG_RUNTIME_DIR and XDG_STATE_HOME to writable directories`,
      )
    }
  }
  const stat = await lstat(path).catch((error: unknown) => {
    throw unusable(`${path} cannot be read`, error, `check its permissions`)
  })
  if (stat.isSymbolicLink()) throw unsafe(`${path} is a symbolic link`, 'replace it with its target')
  if (!stat.isDirectory()) throw unsafe(`${path} is not a directory`, 'move it aside')
  checkOwner(path, stat)
  if (othersMay('use', stat)) {
    throw unsafe(`${path} has mode ${showMode(stat.mode)}, so other users can access it`, `run chmod 700 ${path}`)
  }
  return path
}

/** Whether a directory exists that only this user can change. */
export async function isPrivateDirectory(path: string): Promise<boolean> {
  const stat = await lstat(path).catch(() => undefined)
  return stat !== undefined && stat.isDirectory() && isOwn(stat) && !othersMay('write', stat)
}

/** The names in a directory; none if it is missing. */
export async function namesIn(directory: string): Promise<string[]> {
  return (await unlessMissing(readdir(directory))) ?? []
}

/**
 * Reads a small file that only this user can read; undefined when there is none.
 *
 * @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE`
 */
export async function readPrivateFile(
  path: string,
  mostBytes: number,
  { holdsMeshSecret = false }: { holdsMeshSecret?: boolean } = {},
): Promise<Uint8Array | undefined> {
  const handle = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK).catch(
    (error: unknown) => {
      if (codeOf(error) === 'ENOENT') return undefined
      if (codeOf(error) === 'ELOOP') throw unsafe(`${path} is a symbolic link`, 'replace it with its target')
      throw unusable(`${path} cannot be read`, error, 'check its permissions')
    },
  )
  if (handle === undefined) return undefined
  try {
    const stat = await handle.stat()
    if (!stat.isFile()) throw unsafe(`${path} is not a file`, 'move it aside')
    checkOwner(path, stat)
    if (othersMay('use', stat)) {
      throw unsafe(
        `${path} has mode ${showMode(stat.mode)}, so other users may have read it`,
        `run chmod 600 ${path}${holdsMeshSecret ? ", and 'greenroom rotate' if the secret may have leaked" : ''}`,
      )
    }
    if (stat.size > mostBytes) {
      throw unusable(
        `${path} has ${stat.size} bytes, more than ${mostBytes}`,
        undefined,
        'restore it from a backup, or move it aside',
      )
    }
    return new Uint8Array(await handle.readFile())
  } finally {
    await handle.close()
  }
}

/** Reads a private file, or creates it from `make`. If processes race, all get the winner's bytes. */
export async function readOrCreate(path: string, make: () => Uint8Array, mostBytes: number): Promise<Uint8Array> {
  const kept = await readPrivateFile(path, mostBytes)
  if (kept !== undefined) return kept
  const temporary = await writeBeside(path, make())
  try {
    // Unlike a rename, a link never replaces another process's file.
    await link(temporary, path)
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw notWritten(path, error)
  } finally {
    await unlink(temporary)
  }
  await syncDirectory(dirname(path))
  const stored = await readPrivateFile(path, mostBytes)
  if (stored === undefined) throw unusable(`${path} was removed while it was being created`, undefined, 'try again')
  return stored
}

/** Creates or replaces a private file atomically. `isOutdated` is asked last, and true leaves the file as it is. */
export async function replacePrivateFile(
  path: string,
  data: string | Uint8Array,
  isOutdated?: () => boolean,
): Promise<void> {
  const temporary = await writeBeside(path, data)
  try {
    if (isOutdated?.() === true) return await rm(temporary)
    await renameOver(temporary, path)
  } catch (error) {
    await rm(temporary, { force: true })
    throw notWritten(path, error)
  }
  await syncDirectory(dirname(path))
}

/** Renames a file, replacing the target. */
export async function renameOver(from: string, to: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await rename(from, to)
    } catch (error) {
      if (attempt === RENAME_ATTEMPTS || !isSharingViolation(codeOf(error))) throw error
      await delay(RENAME_PAUSE_MS)
    }
  }
}

/** Writes a temporary file next to `path` and returns its path. By default, the file is flushed to disk. */
export async function writeBeside(
  path: string,
  data: string | Uint8Array,
  { flush = true }: { flush?: boolean } = {},
): Promise<string> {
  const temporary = join(dirname(path), temporaryName())
  try {
    await writeFile(temporary, data, { flag: flush ? NEW_FILE : 'wx', mode: 0o600, flush: flush && canFlush })
    return temporary
  } catch (error) {
    // On a full disk the write fails after it has created the file.
    await unlink(temporary).catch(() => {})
    throw notWritten(path, error)
  }
}

/** Throws as a write of that file would. Only a write shows that a disk is full. */
export async function checkWritable(path: string): Promise<void> {
  await unlink(await writeBeside(path, '\n', { flush: false }))
}

/** Adds the path and the cure to the error of a full disk, which names neither. Returns other errors as they are. */
export function notWritten(path: string, error: unknown): unknown {
  return isDiskFull(error) ? unusable(`${path} cannot be written`, error, FREE_SPACE) : error
}

/** How to cure an error of {@link isDenied} in a folder. */
export function howToWrite(folder: string, error: unknown): string {
  return isDiskFull(error) ? `free some space on the disk of ${folder}` : `make ${folder} writable`
}

/** Puts this handle's writes on the disk. Unless this process {@link canFlush}, open it with `O_SYNC`. */
export async function flushFile({ fd }: Pick<FileHandle, 'fd'>, what: 'all' | 'data' = 'all'): Promise<void> {
  // Yarn's Plug'n'Play replaces `open`, and its handles cannot `sync`.
  if (canFlush) await promisify(what === 'all' ? fsync : fdatasync)(fd)
}

/** Puts what any process has written to a file on the disk. The file must only ever grow. */
export async function flushAppended(path: string): Promise<void> {
  const file = await open(path, constants.O_RDWR | WRITE_THROUGH)
  try {
    if (canFlush) return await flushFile(file, 'data')
    // Writing the same bytes to the same place does not disturb the processes that append.
    const bytes = await file.readFile()
    await file.write(bytes, 0, bytes.length, 0)
  } finally {
    await file.close()
  }
}

/** A file's new name survives a power cut only once its directory is flushed. */
export async function syncDirectory(path: string): Promise<void> {
  if (!canFlush) return
  const handle = await open(path, constants.O_RDONLY)
  try {
    await flushFile(handle)
  } catch (error) {
    ignoreUnsupported(error)
  } finally {
    await handle.close()
  }
}

/** Throws the error of a flush, unless it says that this system cannot flush a directory. */
export function ignoreUnsupported(error: unknown): void {
  if (!['EINVAL', 'EPERM', 'EISDIR', 'ENOTSUP'].includes(codeOf(error) ?? '')) throw error
}

/** A temporary file name that identifies this process, so that leftovers of dead processes can be removed. */
function temporaryName(): string {
  return `.${process.pid}-${ownStartTime() ?? ''}-${randomBytes(6).toString('hex')}`
}

/** Removes the temporary files of dead processes. */
export async function clearTemporaryFiles(directory: string, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const [, pid, startedAt] = /^\.(\d{1,10})-(\d*)-[0-9a-f]+$/.exec(name) ?? []
    if (pid === undefined || startedAt === undefined) continue
    if (isRunning(Number(pid), startedAt === '' ? null : startedAt)) continue
    // Another program may have removed it just now.
    await unlink(join(directory, name)).catch(() => {})
  }
}

/** The code of a system error. */
export function codeOf(error: unknown): string | undefined {
  return isError(error) ? (error as NodeJS.ErrnoException).code : undefined
}

/** Whether an error, or its cause, says that a path is read-only, forbidden, missing or on a full disk. */
export function isDenied(error: unknown): boolean {
  return isDiskFull(error) || ['EACCES', 'EPERM', 'EROFS', 'ENOENT'].includes(codeOf(systemErrorIn(error)) ?? '')
}

/** Whether an error, or its cause, says that a disk or the user's quota is full. */
export function isDiskFull(error: unknown): boolean {
  const cause = systemErrorIn(error)
  if (!isError(cause)) return false
  const { code, errno } = cause as NodeJS.ErrnoException
  // libuv has no name for EDQUOT.
  return code === 'ENOSPC' || code === 'EDQUOT' || errno === -system.errno.EDQUOT
}

function systemErrorIn(error: unknown): unknown {
  return error instanceof GreenroomError ? error.cause : error
}

function checkOwner(path: string, stat: Stats): void {
  if (isOwn(stat)) return
  throw unsafe(
    `${path} belongs to user ${stat.uid}, not to user ${process.getuid?.()} who runs this program`,
    'run the program as that user, or set XDG_RUNTIME_DIR and XDG_STATE_HOME to directories of your own',
  )
}

function showMode(mode: number): string {
  return (mode & 0o777).toString(8).padStart(4, '0')
}

function unsafe(what: string, todo: string): GreenroomError {
  return new GreenroomError('RENDEZVOUS_UNSAFE', `${what}; ${todo}`)
}

function unusable(what: string, cause: unknown, todo: string): GreenroomError {
  const why = cause === undefined ? '' : ` (${describeError(cause)})`
  const cure = shortageOf(cause) ?? missingPermission(cause) ?? todo
  return new GreenroomError('RENDEZVOUS_UNUSABLE', `${what}${why}; ${cure}`, { cause })
}

/** The cure if Node's permission model has refused a path. */
function missingPermission(error: unknown): string | undefined {
  if (codeOf(error) !== 'ERR_ACCESS_DENIED') return undefined
  const { resource } = error as { resource?: string }
  return `start Node with --allow-fs-read and --allow-fs-write for ${resource}`
}

/** Resolves with undefined if a file does not exist. Another root may rename or delete one at any time. */
export async function unlessMissing<T>(operation: Promise<T>): Promise<T | undefined> {
  try {
    return await operation
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined
    throw error
  }
}
