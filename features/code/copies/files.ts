// Blocking file operations, for the store's thread.
import fs from 'node:fs'
import { dirname, join } from 'node:path'
import { codeOf } from '../../../node/files/private-files.ts'
import { statOf } from '../cache/stored-files.ts'

/** The files and links at or below `path`, relative to `top`. It follows no link. */
export function listFiles(top: string, path = ''): string[] {
  const found: string[] = []
  const visit = (at: string, entry: fs.Stats | fs.Dirent | undefined): void => {
    if (entry === undefined) return
    if (entry.isFile() || entry.isSymbolicLink()) found.push(at)
    if (!entry.isDirectory()) return
    for (const child of entriesOf(join(top, at))) visit(at === '' ? child.name : `${at}/${child.name}`, child)
  }
  visit(path, statOf(join(top, path)))
  return found
}

function entriesOf(folder: string): fs.Dirent[] {
  try {
    return fs.readdirSync(folder, { withFileTypes: true })
  } catch (error) {
    // A running application has just removed it.
    if (codeOf(error) === 'ENOENT') return []
    throw error
  }
}

export function exists(path: string): boolean {
  return statOf(path) !== undefined
}

/** Whether no link or file lies on the way from `top` to `path`. */
export function isReachable(top: string, path: string): boolean {
  const parent = dirname(path)
  if (parent === '.') return true
  return isReachable(top, parent) && statOf(join(top, parent))?.isDirectory() !== false
}

export function makeParent(path: string): void {
  fs.mkdirSync(dirname(path), { recursive: true })
}

export function remove(path: string): void {
  fs.rmSync(path, { recursive: true, force: true })
}

export function removeEmptyFolders(folder: string): void {
  for (const entry of fs.readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) removeEmptyFolders(join(folder, entry.name))
  if (fs.readdirSync(folder).length === 0) fs.rmdirSync(folder)
}

/** The database of one of SQLite's side files, or else the path itself. A side file corrupts any other database. */
export function databaseOf(path: string): string {
  return path.replace(/-(?:wal|shm|journal)$/, '')
}
