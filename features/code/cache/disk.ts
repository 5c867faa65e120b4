// All work on the store's folder. It runs in a thread, one whole method at a time, so uploads need no locks.
// Only a flush lets other methods run meanwhile.
import fs from 'node:fs'
import { join, sep } from 'node:path'
import { mapConcurrently } from '../../../node/async/map-concurrently.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { flushInPool } from '../../../node/files/replace-file.ts'
import type { KnownParts } from '../builtins.ts'
import { DeploymentCopies } from '../copies/deployment-copies.ts'
import { findParts, unpackManifest } from '../format/manifest-delta.ts'
import type { EncodedManifest, FileEntry } from '../format/manifest.ts'
import { ownPlatform, showPlatform } from '../format/platform.ts'
import { foldersOf, readManifest, refusal } from '../format/read-manifest.ts'
import { manifestFile, treeFolder } from './layout.ts'
import { keyOf, onDisk, type PartialFile, statOf, StoredFiles } from './stored-files.ts'
import { storedManifest } from './stored-version.ts'
import { buildTree, damageOf, linksOf, type StorePlace, treeBytes } from './trees.ts'

/** Files that one deploy flushes at once. That leaves threads of Node's pool for other work. @limit Internal */
const MAX_FLUSHES = 2

export interface StoredTree {
  readonly id: string
  /** The id of its tree of packages. */
  readonly packages: string | undefined
  /** In milliseconds since 1970. */
  usedAt: number
}

/** The files that an upload must bring. */
export interface Needed {
  /** As in `CodePlan`. */
  readonly missing: Uint8Array
  readonly files: number
  readonly bytes: number
}

/** Why an upload does not fit, in bytes. */
export interface Shortage {
  readonly of: 'store' | 'disk'
  readonly needed: number
  readonly free: number
}

interface Upload {
  readonly trees: readonly EncodedManifest[]
  /** All files of these trees, which must not be removed meanwhile. */
  readonly keys: ReadonlySet<string>
  /** The files that are not complete, last first. */
  readonly awaited: FileEntry[]
  partial?: PartialFile | undefined
  /** The sizes of those that no other upload has brought either, by key. */
  readonly owed: Map<string, number>
  isReserved: boolean
}

export class Disk {
  readonly #place: StorePlace
  readonly #files: StoredFiles
  readonly #treeBytes = new Map<string, number>()
  readonly #uploads = new Map<number, Upload>()
  /** Whether an upload has left files that are in no tree. They stay until room is needed, so a retry sends less. */
  #hasLeftovers = false

  constructor(place: StorePlace) {
    this.#place = place
    this.#files = new StoredFiles(place.folder)
  }

  /** Removes what a killed process has left, and returns the trees. */
  open(): StoredTree[] {
    const { folder } = this.#place
    fs.rmSync(join(folder, 'tmp'), { recursive: true, force: true })
    for (const name of ['tmp', 'files', 'manifests', 'trees']) fs.mkdirSync(join(folder, name), { recursive: true })
    const trees: StoredTree[] = []
    for (const id of new Set(['trees', 'manifests'].flatMap((name) => fs.readdirSync(join(folder, name))))) {
      const tree = statOf(treeFolder(folder, id)) && storedManifest(folder, id)
      if (tree === undefined) this.remove(id)
      else trees.push(this.#count(tree, Math.min(Date.now(), fs.statSync(manifestFile(folder, id)).mtimeMs)))
    }
    this.#sweep()
    return trees
  }

  /** Why a tree cannot be used, if so. It also records the use. */
  check(id: string): string | undefined {
    const tree = storedManifest(this.#place.folder, id)
    if (tree === undefined) return 'its manifest is missing or damaged'
    this.touch(id)
    try {
      return damageOf(this.#place, this.#files, tree)
    } catch (error) {
      if (error instanceof GreenroomError) return error.message
      throw error
    }
  }

  touch(id: string): void {
    try {
      fs.utimesSync(manifestFile(this.#place.folder, id), new Date(), new Date())
    } catch {
      // It only orders the evictions after a restart.
    }
  }

  /** The manifest among `ids` that has most of these parts. */
  findBase(digests: string, ids: readonly string[]): KnownParts | undefined {
    let best: KnownParts | undefined
    let most = 0
    for (const base of ids) {
      const runs = findParts(digests, storedManifest(this.#place.folder, base)?.bytes ?? new Uint8Array())
      const parts = runs.reduce((sum, run) => sum + run[1], 0)
      if (parts > most) [best, most] = [{ base, runs }, parts]
    }
    return best
  }

  /** Checks a version's manifests, and writes nothing. @param packed null for a manifest that is stored */
  plan(upload: number, ids: readonly string[], packed: readonly (Uint8Array | null)[], base?: string): Needed {
    const { folder } = this.#place
    const trees: EncodedManifest[] = []
    let previous: EncodedManifest | undefined
    for (const [index, id] of ids.entries()) {
      const sent = packed[index]
      const bytes = sent
        ? unpackManifest(sent, storedManifest(folder, base ?? '')?.bytes)
        : storedManifest(folder, id)?.bytes
      if (bytes === undefined) throw refusal(`the manifest ${id} was neither sent nor stored`)
      const tree = sent || index > 0 ? readManifest(bytes, previous) : storedPackages(folder, id)
      if (tree.id !== id) throw refusal(`the manifest does not have the hash ${id}`)
      const [theirs, ours] = [tree.manifest.platform ?? ownPlatform(), ownPlatform()].map(showPlatform)
      if (theirs !== ours) throw refusal(`its packages are built for ${theirs}, but the host is ${ours}`)
      linksOf(this.#place, tree)
      if (sent) trees.push(tree)
      previous = tree
    }
    const all = trees.flatMap((tree) => tree.manifest.files)
    const keys = new Set<string>()
    const missing = new Uint8Array(Math.ceil(all.length / 8))
    const awaited = all.filter((file, index) => {
      if (keys.has(keyOf(file))) return false
      keys.add(keyOf(file))
      if (this.#files.isIntact(file)) return false
      missing[index >> 3]! |= 1 << (index & 7)
      return true
    })
    const owed = new Map(awaited.map((file) => [keyOf(file), file.size]))
    this.#uploads.set(upload, { trees, keys, awaited: awaited.toReversed(), owed, isReserved: false })
    return { missing, files: awaited.length, bytes: sum([...owed.values()]) }
  }

  /** Reserves an upload's room, or says why it cannot. */
  reserve(id: number, maxBytes: number): Shortage | undefined {
    const upload = this.#upload(id)
    const needed = this.#roomFor(upload)
    const reserved = sum([...this.#uploads.values()].map((other) => (other.isReserved ? this.#roomFor(other) : 0)))
    const { bavail, blocks, bsize } = fs.statfsSync(this.#place.folder)
    const inStore = maxBytes - this.#files.bytes - sum([...this.#treeBytes.values()]) - reserved
    // Some file systems report no size.
    const free = Math.min(inStore, blocks === 0 ? Infinity : bavail * bsize - reserved)
    upload.isReserved = needed <= Math.max(0, free)
    if (upload.isReserved) return undefined
    if (!this.#hasLeftovers) return { of: free === inStore ? 'store' : 'disk', needed, free }
    this.#sweep()
    return this.reserve(id, maxBytes)
  }

  /** Takes the next bytes of the awaited files. A failure ends the upload, and frees its room on the disk. */
  write(id: number, bytes: Uint8Array): void {
    const upload = this.#upload(id)
    try {
      this.#write(upload, bytes)
    } catch (error) {
      this.drop(id, false)
      throw error
    }
  }

  #write(upload: Upload, bytes: Uint8Array): void {
    let at = 0
    while (upload.awaited.length > 0) {
      const file = upload.awaited.at(-1)!
      const piece = bytes.subarray(at, at + (upload.partial?.left ?? file.size))
      at += piece.length
      if (upload.partial === undefined && piece.length === file.size) this.#files.add(file, piece)
      else {
        upload.partial ??= this.#files.begin(file)
        const { partial } = upload
        this.#files.append(partial, piece)
        if (partial.left > 0) return
        upload.partial = undefined
        this.#files.discard(partial)
      }
      for (const other of this.#uploads.values()) other.owed.delete(keyOf(file))
      upload.awaited.pop()
    }
    if (at < bytes.length) throw refusal('the upload has more bytes than its manifest declares')
  }

  /** Builds the trees of an upload that has ended. */
  commit(id: number): StoredTree[] {
    const upload = this.#upload(id)
    this.write(id, new Uint8Array())
    const lacking = upload.awaited.at(-1)
    if (lacking !== undefined) throw refusal(`the upload ended before the end of '${lacking.path}'`)
    const built: string[] = []
    try {
      for (const tree of upload.trees) {
        // Actors may be running from a tree that another upload has built meanwhile.
        if (this.#treeBytes.has(tree.id) && this.check(tree.id) === undefined) continue
        if (!this.#treeBytes.has(tree.id)) built.push(tree.id)
        buildTree(this.#place, this.#files, tree)
      }
    } catch (error) {
      for (const tree of built) this.remove(tree)
      this.drop(id, false)
      throw error
    }
    this.#uploads.delete(id)
    return upload.trees.map((tree) => this.#count(tree, Date.now()))
  }

  /** Ends an upload, unless it was committed. @param keepFiles false removes the files that it has brought */
  drop(id: number, keepFiles = true): void {
    const upload = this.#uploads.get(id)
    if (upload === undefined) return
    this.#uploads.delete(id)
    this.#hasLeftovers = true
    if (upload.partial !== undefined) this.#files.discard(upload.partial)
    if (!keepFiles) this.#sweep()
  }

  /** Removes a tree, and the files that only it had. */
  remove(id: string): void {
    const { folder } = this.#place
    const files = storedManifest(folder, id)?.manifest.files
    // Without its manifest, the rest of a tree is removed at the next start.
    fs.rmSync(manifestFile(folder, id), { recursive: true, force: true })
    fs.rmSync(treeFolder(folder, id), { recursive: true, force: true })
    this.#treeBytes.delete(id)
    if (files === undefined) this.#hasLeftovers = true
    else this.#sweep(files.map(keyOf))
  }

  /** Makes a tree survive a power cut. It skips the files that another tree has flushed. */
  async flushTree(id: string): Promise<void> {
    const manifest = storedManifest(this.#place.folder, id)?.manifest
    const top = treeFolder(this.#place.folder, id) + sep
    await mapConcurrently(manifest?.files ?? [], MAX_FLUSHES, async ({ path }) => await this.#files.flush(top + path))
    const folders = manifest === undefined ? [] : [...foldersOf(manifest)]
    await this.flush([...folders.map((path) => top + path), manifestFile(this.#place.folder, id)])
  }

  async flush(paths: readonly string[]): Promise<void> {
    await mapConcurrently(paths, MAX_FLUSHES, flushInPool)
  }

  /** Calls a method of one deployment's working copies. */
  onCopies(dataFolder: string, name: string, method: keyof DeploymentCopies, args: readonly unknown[]): unknown {
    const copies = new DeploymentCopies(this.#place, dataFolder, name)
    return Reflect.apply(copies[method], copies, args)
  }

  #roomFor({ owed, trees }: Upload): number {
    const unbuilt = trees.filter(({ id }) => !this.#treeBytes.has(id))
    return sum([...owed.values()].map(onDisk)) + sum(unbuilt.map(treeBytes))
  }

  #count(tree: EncodedManifest, usedAt: number): StoredTree {
    this.#treeBytes.set(tree.id, treeBytes(tree))
    return { id: tree.id, packages: tree.manifest.packages, usedAt }
  }

  #sweep(keys?: Iterable<string>): void {
    const uploads = [...this.#uploads.values()]
    this.#files.sweep((key) => uploads.some((upload) => upload.keys.has(key)), keys)
    if (keys === undefined) this.#hasLeftovers = false
  }

  #upload(id: number): Upload {
    const upload = this.#uploads.get(id)
    if (upload === undefined) throw refusal('the upload has ended')
    return upload
  }
}

function storedPackages(folder: string, id: string): EncodedManifest {
  const tree = storedManifest(folder, id)!
  if (tree.manifest.packages !== undefined) throw refusal('a manifest of packages cannot name another')
  return tree
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0)
}
