// The description of shipped code, as it is sent and stored.
import { createHash } from 'node:crypto'

export const MANIFEST_FORMAT = 1

/** A machine, in the words of `os`, `cpu` and `libc` in a package.json. */
export interface Platform {
  readonly os: string
  readonly cpu: string
  /** `glibc` or `musl`, on Linux. */
  readonly libc?: string | undefined
}

export interface FileEntry {
  /** Relative to the project folder, with forward slashes. So are all paths of a manifest. */
  readonly path: string
  /** SHA-256 of the content, in hex. */
  readonly hash: string
  /** In bytes. */
  readonly size: number
  readonly executable?: true | undefined
}

/** A symbolic link. */
interface LinkEntry {
  readonly path: string
  /** The target's path, which is empty for the project folder. It is never another link. */
  readonly target: string
  /** Whether the target is in the tree of packages that this manifest names, rather than in its own tree. */
  readonly inPackages?: true | undefined
}

/** A package that is taken from the host's directory. */
export interface HostPackage {
  /** Where the host links it, such as `node_modules/canvas`. */
  readonly path: string
  readonly name: string
  readonly version: string
}

/** One tree of files. A version has two: the user's own files, and the installed packages that they need. */
export interface Manifest {
  readonly format: typeof MANIFEST_FORMAT
  readonly files: readonly FileEntry[]
  /** Links to folders. */
  readonly links: readonly LinkEntry[]
  readonly hostPackages: readonly HostPackage[]
  /** In a manifest of own files: the id of its manifest of packages, if it needs any. */
  readonly packages?: string | undefined
  /** Set if some packages run only there. */
  readonly platform?: Platform | undefined
  /** Links to files, such as those in `node_modules/.bin`. */
  readonly fileLinks?: readonly LinkEntry[] | undefined
  /** Folders that exist although they hold no file. */
  readonly folders?: readonly string[] | undefined
  /** Set in both manifests of a deployed folder. It may bring its own greenroom, and names with a colon. */
  readonly isFolder?: true | undefined
}

/** A manifest with the bytes that are sent and stored. */
export interface EncodedManifest {
  /** SHA-256 of `bytes`, in hex. */
  readonly id: string
  readonly bytes: Uint8Array
  readonly manifest: Manifest
}

/** A version of a program, ready to be sent. It comes from a project on this machine, or from the store. */
export interface CodeVersion {
  /** The id of its manifest of own files. */
  readonly id: string
  /** The manifest of packages, if there is one, and then that of own files. */
  readonly manifests: readonly EncodedManifest[]
  /** The contents of these files, one after the other, in pieces of bounded size. A piece may be overwritten by the next. */
  read(files: readonly FileEntry[]): AsyncIterable<Uint8Array>
}

/** Equal manifests give equal bytes, if their entries are in the same order. */
export function encodeManifest(manifest: Manifest): EncodedManifest {
  const bytes = Buffer.from(JSON.stringify(manifest))
  return { id: createHash('sha256').update(bytes).digest('hex'), bytes, manifest }
}

/** The form of a version's id that people read. */
export function shortVersion(id: string): string {
  return id.slice(0, 12)
}
