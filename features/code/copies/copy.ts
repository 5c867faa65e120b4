import fs from 'node:fs'
import { dirname, join, posix, sep } from 'node:path'
import * as v from '../../../node/input/shapes.ts'
import { flush, replaceFile } from '../../../node/files/replace-file.ts'
import type { EncodedManifest, FileEntry } from '../format/manifest.ts'
import { statOf } from '../cache/stored-files.ts'
import { storedManifest } from '../cache/stored-version.ts'
import { linksOf, type StorePlace } from '../cache/trees.ts'
import { exists, listFiles, remove, removeEmptyFolders } from './files.ts'

/** Stored beside a copy's folder. */
export interface CopyRecord {
  readonly version: string
  readonly root: string
  readonly persist: readonly string[]
  /** Paths that a later release has moved to the persisted data. */
  readonly adopted: readonly string[]
  /** The modification times of untouched files, in whole seconds. The first is the copy's own; the rest came with reused files. */
  readonly times: readonly number[]
  /** The files that `--assets` has added from other versions. Unlike the paths above, they are relative to the top. */
  readonly keptAssets?: readonly string[] | undefined
  /** Whether it has got the leftovers of an earlier run. */
  readonly isRestored?: boolean | undefined
}

export interface ShippedFile extends FileEntry {
  /** The id of the store's tree that has it. */
  readonly tree: string
}

const anyText = v.text(0, Infinity)
const recordShape: v.Shape<CopyRecord> = v.object({
  version: anyText,
  root: anyText,
  persist: v.list(anyText),
  adopted: v.list(anyText),
  times: v.list(v.count),
  keptAssets: v.optional(v.list(anyText)),
  isRestored: v.optional(v.boolean),
})

/** A working copy on the disk, or the leftovers of one. Paths are relative to its top, unless they are in its record. */
export class Copy {
  readonly place: StorePlace
  readonly folder: string
  record: CopyRecord
  #trees: EncodedManifest[] | undefined
  #files: Map<string, ShippedFile> | undefined
  #keptAssets: Set<string> | undefined

  constructor(place: StorePlace, folder: string, record: CopyRecord = readRecord(folder)) {
    this.place = place
    this.folder = folder
    this.record = record
  }

  get time(): number {
    return this.record.times[0] ?? 0
  }

  /** The manifests that the store still has, that of packages first. */
  get trees(): readonly EncodedManifest[] {
    if (this.#trees === undefined) {
      const own = storedManifest(this.place.folder, this.record.version)
      const packages = storedManifest(this.place.folder, own?.manifest.packages ?? '')
      this.#trees = [packages, own].filter((tree) => tree !== undefined)
    }
    return this.#trees
  }

  get shipped(): ReadonlyMap<string, ShippedFile> {
    this.#files ??= new Map(
      this.trees.flatMap(({ id, manifest }) => manifest.files.map((file) => [file.path, { ...file, tree: id }])),
    )
    return this.#files
  }

  get keptAssets(): ReadonlySet<string> {
    this.#keptAssets ??= new Set(this.record.keptAssets)
    return this.#keptAssets
  }

  get persisted(): string[] {
    return this.record.persist.map((path) => this.fromRoot(path))
  }

  fromRoot(path: string): string {
    return posix.join(this.record.root, path)
  }

  toRoot(path: string): string {
    return posix.relative(`/${this.record.root}`, `/${path}`)
  }

  /** The absolute form of a path that is relative to the project's root. */
  inRoot(path: string): string {
    return join(this.folder, this.record.root, path)
  }

  /** The modification time of a shipped file or a kept asset, if the application has not touched it. */
  untouchedTime(path: string): number | undefined {
    const file = this.shipped.get(path)
    if (file === undefined && !this.keptAssets.has(path)) return undefined
    const stat = statOf(this.folder + sep + path)
    if (stat?.isFile() !== true || stat.size !== (file ?? stat).size) return undefined
    return this.record.times.find((time) => time * 1_000 === stat.mtimeMs)
  }

  save(changes: Partial<CopyRecord> = {}): void {
    this.record = { ...this.record, ...changes }
    this.#keptAssets = undefined
    replaceFile(`${this.folder}.json`, (file) => fs.writeFileSync(file, JSON.stringify(this.record)))
    flush(dirname(this.folder))
  }

  /** Moves the copy out of use, and removes all that the store can make again. Returns the leftovers. */
  retireTo(folder: string): Copy {
    const left = new Copy(this.place, folder, this.record)
    left.remove()
    // A link needs no room, so an undeploy can free a full disk.
    if (exists(`${this.folder}.json`)) fs.linkSync(`${this.folder}.json`, `${folder}.json`)
    fs.renameSync(this.folder, folder)
    flush(dirname(folder))
    this.remove()

    const written = new Set(left.writtenFiles())
    if (written.size === 0) left.remove()
    else left.removeFiles(listFiles(folder).filter((path) => !written.has(path)))
    return left
  }

  /** The files and links that the application has added or changed. */
  writtenFiles(): string[] {
    const links = new Set([...this.trees.flatMap((tree) => linkPaths(this.place, tree)), ...this.persisted])
    const isOurLink = (path: string): boolean =>
      links.has(path) && statOf(join(this.folder, path))?.isSymbolicLink() === true
    return listFiles(this.folder).filter((path) => !isOurLink(path) && this.untouchedTime(path) === undefined)
  }

  /** Removes the copy too, if nothing is left of it. */
  removeFiles(paths: readonly string[]): void {
    for (const path of paths) fs.unlinkSync(join(this.folder, path))
    if (exists(this.folder)) removeEmptyFolders(this.folder)
    if (!exists(this.folder)) this.remove()
  }

  remove(): void {
    remove(this.folder)
    remove(`${this.folder}.json`)
  }
}

/** The paths of a tree's links, also if the host has lost one of its `hostPackages`. */
export function linkPaths(place: StorePlace, tree: EncodedManifest): string[] {
  const inside = linksOf(place, { ...tree, manifest: { ...tree.manifest, hostPackages: [] } })
  return [...inside.map(([path]) => path), ...tree.manifest.hostPackages.map(({ path }) => path)]
}

function readRecord(folder: string): CopyRecord {
  const text = exists(`${folder}.json`) ? fs.readFileSync(`${folder}.json`, 'utf8') : ''
  try {
    return v.read(recordShape, JSON.parse(text), (why) => new TypeError(why))
  } catch {
    // Without a record, every file counts as written by the application, so none is lost.
    return { version: '', root: '', persist: [], adopted: [], times: [] }
  }
}
