import { realpathSync, statSync } from 'node:fs'
import { basename, dirname, extname, relative, resolve, sep } from 'node:path'
import { Resolver } from '../../features/code/scan/resolver.ts'

/** The file or folder that is deployed. */
export interface Source {
  /** Absolute. */
  readonly path: string
  readonly isFolder: boolean
  /** The folder itself, or that of the file's package. A real path. */
  readonly root: string
  readonly defaultName: string
  /** What all checkouts call it, such as `my-shop/src/index.ts` or `my-shop/`. */
  readonly label: string
}

/** Returns undefined unless the path leads to a file or folder. */
export function findSource(given: string): Source | undefined {
  const path = resolve(given)
  const stat = statSync(path, { throwIfNoEntry: false })
  if (stat?.isDirectory() === true) return folderSource(realpathSync.native(path))
  return stat?.isFile() === true ? fileSource(path) : undefined
}

/** A module's default name as a deployment. */
export function nameOfModule(path: string): string {
  return basename(path, extname(path))
}

function folderSource(root: string): Source {
  const name = packageNameOf(root) || basename(root)
  return { path: root, isFolder: true, root, defaultName: basename(name), label: `${name}/`.normalize() }
}

function fileSource(path: string): Source {
  const file = realpathSync.native(path)
  const root = new Resolver().scopeOf(file) ?? dirname(file)
  const parts = [packageNameOf(root) ?? [], relative(root, file).split(sep)].flat()
  return { path, isFolder: false, root, defaultName: nameOfModule(path), label: parts.join('/').normalize() }
}

function packageNameOf(folder: string): string | undefined {
  const name = new Resolver().packageIn(folder)?.name
  return typeof name === 'string' ? name : undefined
}
