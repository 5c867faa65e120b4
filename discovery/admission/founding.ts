// A resident root needs its mesh's secret before it can listen, so it founds the mesh before it knows whether it can
// start. Until then the founding has a mark, and can be undone. Any other process that opens the mesh removes the mark.
import { randomBytes } from 'node:crypto'
import { mkdir, rm, rmdir, unlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { namesIn, openPrivateDirectory, readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import * as v from '../../node/input/shapes.ts'
import { secretIdOf } from '../records/secret-proof.ts'
import { openRendezvousFolder } from '../rendezvous/rendezvous-directory.ts'
import type { MeshPaths } from './mesh-paths.ts'
import { SECRET_BYTES } from './secret-file.ts'
import { readStoredMesh } from './stored-mesh.ts'

const MARK_FILE = 'founding.json'
const MAX_MARK_BYTES = 1024 * 1024

const markShape = v.object({
  pid: v.integer(1),
  secretId: v.string,
  /** The paths that were in the mesh's folders before, such as the log of `up --detach`. */
  earlier: v.list(v.string),
})

/** The marks of this process. Its pid would not identify them, because containers share a state directory. */
const ownMarks = new Set<string>()

/** Marks a mesh that this process is about to found. Returns the secret to found it with. */
export async function beginFounding(paths: MeshPaths): Promise<Uint8Array> {
  const secret = randomBytes(SECRET_BYTES)
  const earlier = await contentsOf(foldersOf(paths))
  const file = join(await openMarkFolder(paths), MARK_FILE)
  const mark = JSON.stringify({ pid: process.pid, secretId: secretIdOf(secret), earlier })
  ownMarks.add(file)
  // Without a mark, as on a full disk, the founding is final.
  await replacePrivateFile(file, mark).catch(logFailure)
  return secret
}

/** Makes this process's founding final. */
export async function keepFounding(paths: MeshPaths): Promise<void> {
  for (const file of marksOf(paths)) ownMarks.delete(file)
  await keepFoundingOfOthers(paths)
}

/** Makes another process's founding final, because this one has read the secret and relies on it. */
export async function keepFoundingOfOthers(paths: MeshPaths): Promise<void> {
  for (const file of marksOf(paths)) if (!ownMarks.has(file)) await removeMark(file)
}

/**
 * Removes the mesh that a process has founded, unless the founding is final. It logs a failure, so that the error of the
 * start is the one that the user sees.
 *
 * @param pid this process, or one that has ended
 */
export async function undoFounding(paths: MeshPaths, pid: number): Promise<void> {
  for (const file of marksOf(paths)) {
    ownMarks.delete(file)
    await undoMarked(paths, file, pid).catch(logFailure)
  }
}

async function undoMarked(paths: MeshPaths, file: string, pid: number): Promise<void> {
  const bytes = await readPrivateFile(file, MAX_MARK_BYTES)
  const mark = bytes && v.tryReadJson(markShape, new TextDecoder().decode(bytes))
  if (mark?.pid !== pid) return
  const { ledger } = await readStoredMesh(paths)
  const isOwn = ledger === undefined || secretIdOf(ledger.newest) === mark.secretId
  const wasMarked = await removeMark(file)
  if (!isOwn || !wasMarked) return
  // A state directory that could not take the mark may be another user's.
  const folders = dirname(file) === paths.kept ? foldersOf(paths) : [paths.runtime]
  const made = (await contentsOf(folders)).filter((path) => !mark.earlier.includes(path))
  const secrets = ledger === undefined ? [] : [paths.membership, paths.ledger]
  for (const path of [...secrets, ...made]) await rm(path, { recursive: true, force: true })
  // A folder with earlier files stays.
  for (const folder of folders) await rmdir(folder).catch(() => {})
}

/** Programs with another runtime directory share only the state directory, so the mark is there if possible. */
async function openMarkFolder(paths: MeshPaths): Promise<string> {
  try {
    await mkdir(dirname(paths.state), { recursive: true, mode: 0o700 })
    await openPrivateDirectory(paths.state)
    return await openPrivateDirectory(paths.kept)
  } catch {
    // Opening the mesh says what is wrong with the state directory.
    await openRendezvousFolder(paths.runtime)
    return paths.runtime
  }
}

/** Returns whether this call removed it. Of several processes, only one succeeds. */
async function removeMark(file: string): Promise<boolean> {
  try {
    await unlink(file)
    return true
  } catch {
    // Nearly always there is no mark.
    return false
  }
}

async function contentsOf(folders: readonly string[]): Promise<string[]> {
  const contents: string[] = []
  for (const folder of folders) {
    // Nothing is written to a folder that cannot be read, or removed from it.
    const names = await namesIn(folder).catch(() => [])
    contents.push(...names.map((name) => join(folder, name)))
  }
  return contents
}

function foldersOf({ kept, runtime }: MeshPaths): string[] {
  return [kept, runtime]
}

function marksOf(paths: MeshPaths): string[] {
  return foldersOf(paths).map((folder) => join(folder, MARK_FILE))
}

function logFailure(error: unknown): void {
  areaLog('discovery').info(`a failed start may leave its new mesh on this machine: ${describeError(error)}`)
}
