// What a folder's code says in its strings, where it names paths and packages that no import shows.
import { globSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { pace } from '../pace.ts'
import { isInside, packageNameOf, statOf } from '../resolver.ts'
import type { Pinned, Snapshot } from '../snapshot.ts'
import { textOf } from '../sources.ts'

/** Sent files, by their absolute paths. */
type Files = Iterable<readonly [file: string, pinned: Pinned]>

/** A short string without spaces. In a template, it may follow an expression. */
const STRING = /['"`}]([@\w./-]{1,256})(?=['"`]|\$\{)/g

/** The built folders that the code names, as in `express.static('dist')` or `join(__dirname, '..', 'client', 'dist')`. */
export async function foldersNamedIn(files: Files, folders: readonly string[], snapshot: Snapshot): Promise<string[]> {
  const built = folders.filter((folder) => globSync('{,*/}*.{html,js,mjs,cjs,css}', { cwd: folder }).length > 0)
  const named = new Set<string>()
  for (const [file, pinned] of built.length === 0 ? [] : files) {
    await pace()
    const parts = new Set(['..', ...stringsOf(pinned, snapshot).flatMap((text) => text.split('/'))])
    for (const folder of built) {
      const way = relative(dirname(file), folder).split(sep)
      if (!isInside(file, folder) && way.every((part) => parts.has(part))) named.add(folder)
    }
  }
  return [...named]
}

/** Every name that may be that of a package which the code loads. */
export async function packagesNamedIn(files: Files, snapshot: Snapshot): Promise<Set<string>> {
  const names = new Set<string>()
  for (const [, pinned] of files) {
    await pace()
    for (const text of stringsOf(pinned, snapshot)) names.add(packageNameOf(text))
  }
  return names
}

/** The files in which a string begins with the project's absolute path. */
export async function filesWithOwnPath(files: Files, root: string, snapshot: Snapshot): Promise<string[]> {
  const spellings = [JSON.stringify(root).slice(1, -1), root.replaceAll(sep, '/'), pathToFileURL(root).href]
  const literals = [...new Set(spellings)].map((text) => RegExp.escape(text))
  const pattern = new RegExp(String.raw`['"\x60](?:${literals.join('|')})(?:[/\\]+([^/\\'"\x60]*)|['"\x60])`, 'g')
  // A path as short as /app also begins the routes of many servers.
  const isDistinct = dirname(dirname(root)) !== dirname(root)
  const isOwn = ([, next]: RegExpExecArray): boolean => isDistinct || (!!next && statOf(join(root, next)) !== undefined)
  const found: string[] = []
  for (const [file, pinned] of files) {
    await pace()
    if (textOf(pinned, snapshot).matchAll(pattern).some(isOwn)) found.push(file)
  }
  return found
}

function stringsOf(pinned: Pinned, snapshot: Snapshot): string[] {
  return Array.from(textOf(pinned, snapshot).matchAll(STRING), ([, text]) => text!)
}
