// Turns what a scan has found into the two manifests of a version.
import { dirname, sep } from 'node:path'
import {
  MANIFEST_FORMAT,
  encodeManifest,
  type EncodedManifest,
  type FileEntry,
  type HostPackage,
  type Manifest,
  type Platform,
} from '../format/manifest.ts'
import { pace } from './pace.ts'
import { ancestorsOf, isInside } from './resolver.ts'

/** A manifest's entries, with absolute paths. */
export interface Tree<File = FileEntry> {
  readonly files: File[]
  /** The real file or folder of each link. */
  readonly links: Map<string, string>
  readonly hostPackages: HostPackage[]
  /** The folders that exist even if they are empty. */
  readonly folders: readonly string[]
}

export interface Encoding {
  /** The project folder. */
  readonly folder: string
  readonly isFolder: boolean
  /** Set if the version runs only there. */
  readonly platform: Platform | undefined
  /** The files of commands. Installers make them executable, but not on Windows. */
  readonly commands: ReadonlySet<string>
  /** Is told each link that is dropped, because its target is not sent. */
  readonly onDangling: (path: string, target: string) => void
}

interface Paths {
  readonly files: ReadonlySet<string>
  readonly folders: ReadonlySet<string>
}

/** The manifest of packages, if there are any, and then that of own files. */
export async function encodeTrees(
  own: Tree,
  installed: Tree | undefined,
  encoding: Encoding,
): Promise<EncodedManifest[]> {
  if (installed === undefined) return [encode(own, encoding)]
  const ofPackages = encode(installed, encoding)
  await pace()
  return [ofPackages, encode(own, encoding, { id: ofPackages.id, ...pathsOf(installed, encoding.folder) })]
}

/** A manifest's form of a path in a folder. */
export function pathIn(folder: string, path: string): string {
  return path.slice(folder.length + (folder.endsWith(sep) ? 0 : 1)).replaceAll(sep, '/')
}

/** Sorts the entries, so that the order of the scan does not matter. */
function encode(tree: Tree, encoding: Encoding, packages?: Paths & { readonly id: string }): EncodedManifest {
  const { folder, isFolder, platform, commands } = encoding
  const sorted = <T extends { readonly path: string }>(entries: readonly T[]): T[] =>
    entries
      .map((entry) => ({ ...entry, path: pathIn(folder, entry.path) }))
      .toSorted((a, b) => (a.path < b.path ? -1 : 1))
  const files = tree.files.map(({ path, hash, size, executable }) => {
    return { path, hash, size, executable: commands.has(path) || executable }
  })
  const { links, fileLinks } = linksOf(tree, encoding, packages)
  const parents = new Set([...files.map(({ path }) => path), ...tree.folders].map((path) => dirname(path)))
  const empty = tree.folders.filter((path) => path !== folder && !parents.has(path))
  return encodeManifest({
    format: MANIFEST_FORMAT,
    files: sorted(files),
    links: sorted(links),
    hostPackages: sorted(tree.hostPackages),
    packages: packages?.id,
    platform: platform && { os: platform.os, cpu: platform.cpu, libc: platform.libc },
    fileLinks: fileLinks.length === 0 ? undefined : sorted(fileLinks),
    folders: empty.length === 0 ? undefined : empty.map((path) => pathIn(folder, path)).toSorted(),
    isFolder: isFolder || undefined,
  })
}

function linksOf(tree: Tree, encoding: Encoding, packages?: Paths): Record<'links' | 'fileLinks', Manifest['links']> {
  const own = pathsOf(tree, encoding.folder)
  const links: Manifest['links'][number][] = []
  const fileLinks: Manifest['links'][number][] = []
  for (const [path, target] of tree.links) {
    const home = [own, packages].find((paths) => paths?.files.has(target) || paths?.folders.has(target))
    if (home === undefined) {
      encoding.onDangling(path, target)
      continue
    }
    const link = { path, target: pathIn(encoding.folder, target), inPackages: home === packages || undefined }
    if (home.files.has(target)) fileLinks.push(link)
    else links.push(link)
  }
  return { links, fileLinks }
}

/** What a link can lead to. A folder counts if it holds a file, or a link that a path may lead through. */
function pathsOf(tree: Tree, folder: string): Paths {
  const files = new Set(tree.files.map(({ path }) => path))
  const parents = new Set([...files, ...tree.links.keys()].map((path) => dirname(path)))
  const folders = [...parents, ...tree.folders].flatMap(ancestorsOf).filter((path) => isInside(path, folder))
  return { files, folders: new Set(folders) }
}
