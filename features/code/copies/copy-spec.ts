import { hash } from 'node:crypto'
import { join } from 'node:path'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import { copiesFolder } from './copies-folder.ts'

/** Names a working copy. Releases with equal specs share one. */
export interface CopySpec {
  /** The deployment's name. */
  readonly name: string
  readonly version: string
  /** The project's root below the top of the copy, or ''. */
  readonly root: string
  /** Normalised paths inside the root, relative to it. */
  readonly persist: readonly string[]
  /** The paths whose written files may be deleted, in the same form. `.` stands for all. They do not name the copy. */
  readonly discard?: readonly string[] | undefined
  /** Tells apart releases of one version that must not share their files. */
  readonly variant?: string | undefined
}

export function copyFolder(storeFolder: string, spec: CopySpec): string {
  const digest = hash('sha256', JSON.stringify([spec.version, spec.root, outermost(spec.persist), spec.variant]))
  return join(copiesFolder(storeFolder), `${folderName(spec.name)}-${digest.slice(0, 12)}`)
}

/** The persisted data of a mesh's deployments. Like its entities, it is outside the files that `leave` removes. */
export function meshDataFolder(mesh: string): string {
  // Some file systems ignore case.
  return join(meshPaths(mesh).state, 'data', mesh.replaceAll(/[A-Z]/g, '+$&'))
}

/** A deployment's name in a form that is safe in a path, a URL and PATH. */
export function folderName(name: string): string {
  return `${name.replaceAll(/\W+/g, '_').slice(0, 24)}-${hash('sha256', name).slice(0, 12)}`
}

/** Whether a path is one of `folders`, or lies in one. `.` holds every path. */
export function isWithin(path: string, folders: readonly string[]): boolean {
  return folders.some((folder) => folder === '.' || path === folder || path.startsWith(`${folder}/`))
}

/** Sorted, and without the paths that another one covers. */
export function outermost(paths: readonly string[]): string[] {
  return [...new Set(paths)].filter((path) => !paths.some((other) => path.startsWith(`${other}/`))).toSorted()
}
