// A folder as JSON, with the modes, times and links that git would lose.
import { isUtf8 } from 'node:buffer'
import {
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'

type Entry =
  | { type: 'folder'; mode: number }
  | { type: 'text' | 'gzip'; mode: number; mtimeMs: number; content: string }
  | { type: 'link' | 'hard link'; target: string }

export interface FolderImage {
  /** Where the folder was. */
  readonly root: string
  /** By path, with each folder before its entries. */
  readonly entries: Record<string, Entry>
}

export function readImage(root: string): FolderImage {
  const entries: Record<string, Entry> = {}
  const byInode = new Map<number, string>()
  const entryOf = (path: string): Entry => {
    const file = join(root, path)
    const stats = lstatSync(file)
    const mode = stats.mode & 0o777
    if (stats.isDirectory()) return { type: 'folder', mode }
    if (stats.isSymbolicLink()) return { type: 'link', target: readlinkSync(file) }
    const first = byInode.getOrInsert(stats.ino, path)
    if (first !== path) return { type: 'hard link', target: first }
    const bytes = readFileSync(file)
    if (isUtf8(bytes) && !bytes.includes(0))
      return { type: 'text', mode, mtimeMs: stats.mtimeMs, content: bytes.toString() }
    return { type: 'gzip', mode, mtimeMs: stats.mtimeMs, content: gzipSync(bytes).toString('base64') }
  }
  const visit = (folder: string): void => {
    for (const found of readdirSync(join(root, folder), { withFileTypes: true })) {
      const path = join(folder, found.name)
      if (!found.isSocket()) entries[path] = entryOf(path)
      if (found.isDirectory()) visit(path)
    }
  }
  visit('')
  return { root, entries }
}

/** Links into the folder follow it, and the folders that are named after root's user id get this user's. */
export function writeImage({ root, entries }: FolderImage, folder: string): void {
  const placeOf = (path: string): string =>
    join(folder, path.replace('/greenroom-0', `/greenroom-${process.getuid!()}`))
  for (const [path, entry] of Object.entries(entries)) {
    const file = placeOf(path)
    switch (entry.type) {
      case 'folder':
        mkdirSync(file, { recursive: true, mode: entry.mode })
        break
      case 'link':
        symlinkSync(entry.target.replace(root, folder), file)
        break
      case 'hard link':
        linkSync(placeOf(entry.target), file)
        break
      default:
        writeFileSync(file, entry.type === 'text' ? entry.content : gunzipSync(Buffer.from(entry.content, 'base64')), {
          mode: entry.mode,
        })
        utimesSync(file, entry.mtimeMs / 1_000, entry.mtimeMs / 1_000)
    }
  }
}
