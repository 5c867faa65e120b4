import { mkdir, readFile, readlink, realpath, rm, symlink } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { showBytes } from '../../../node/actor/show-bytes.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import {
  clearTemporaryFiles,
  namesIn,
  openPrivateDirectory,
  readOrCreate,
  syncDirectory,
} from '../../../node/files/private-files.ts'
import { lockForProcess, type ProcessLock } from '../../../node/files/process-lock.ts'
import { isBelowFloor, releaseTooOld } from '../../../node/system/release-floor.ts'
import { packageAround } from '../../../rpc/functions/package-path.ts'
import { prepareChildEntry } from '../../../nursery/process/child-entry.ts'
import type { CodeOffer } from '../builtins.ts'
import { WorkingCopies } from '../copies/working-copies.ts'
import { broughtGreenrooms } from './brought-greenroom.ts'
import { DiskThread } from './disk-thread.ts'
import type { Needed, Shortage, StoredTree } from './disk.ts'
import { missingVersion } from './stored-version.ts'

const STORE_FORMAT = 1
/** A version that was offered or used this recently is not evicted. @limit Internal */
export const KEEP_OFFERED_MS = 10 * 60_000
/**
 * Trees of files in a host's code cache. Beyond that, unused ones are evicted even if there is room.
 * @limit Internal
 */
// Each is read when the root starts.
const MAX_STORED_TREES = 500
/** The recent manifests in which the parts of a new one are sought. @limit Internal */
const MAX_BASES = 16

export interface CodeStoreSettings {
  readonly folder: string
  readonly maxBytes: number
  /** The host's directory, in which `hostPackages` are installed. */
  readonly directory: string
  /** Holds the persisted data of each deployment. Default: `data` beside the store. */
  readonly dataFolder?: string
}

/** A version whose manifests were accepted. It must be ended. */
export interface StoreUpload extends Needed {
  readonly id: number
  /**
   * Reserves its room. If need be, it evicts other versions, and waits for other uploads.
   *
   * @param onWait is told when such a wait begins and ends
   * @throws GreenroomError `CODE_STORE_FULL`
   */
  reserve(onWait: (isWaiting: boolean) => void): Promise<void>
  /** Takes the next bytes of the missing files. */
  write(bytes: Uint8Array): Promise<void>
  commit(): Promise<void>
  /** Frees the reservation. */
  end(): Promise<void>
}

/** The shipped code on a host. This class decides what stays; its thread does the work on the disk. */
export class CodeStore {
  /** A real path, as in the URLs of the modules below it. */
  readonly folder: string
  readonly copies: WorkingCopies
  readonly #maxBytes: number
  readonly #lock: ProcessLock
  readonly #disk: DiskThread
  readonly #trees = new Map<string, StoredTree>()
  /** A tree that is built again gets a new entry in `#trees`, and so is flushed again. */
  readonly #flushed = new WeakSet<StoredTree>()
  readonly #greenrooms = new WeakMap<StoredTree, readonly string[]>()
  readonly #holds = new Set<readonly string[]>()
  readonly #weakHolds = new Set<readonly string[]>()
  /** The ends of the uploads that have a reservation. */
  readonly #reserved = new Set<Promise<void>>()
  #uploads = 0
  #closing: Promise<void> | undefined

  private constructor({ folder, maxBytes, directory, dataFolder }: CodeStoreSettings, lock: ProcessLock) {
    this.folder = folder
    this.#maxBytes = maxBytes
    this.#lock = lock
    this.#disk = new DiskThread({ folder, directory: resolve(directory) })
    this.copies = new WorkingCopies(this, this.#disk, dataFolder ?? join(dirname(folder), 'data'))
  }

  /** @throws GreenroomError `CODE_STORE_UNUSABLE` if another root has it, or a newer release wrote it */
  static async open(settings: CodeStoreSettings): Promise<CodeStore> {
    // The disk thread starts from the same bundle as children.
    await prepareChildEntry()
    await mkdir(dirname(settings.folder), { recursive: true, mode: 0o700 })
    const folder = await realpath(await openPrivateDirectory(settings.folder))
    await checkFormat(folder)
    const lock = await lockForProcess(join(folder, 'lock'))
    if (typeof lock === 'number')
      throw unusable(
        `process ${lock} already accepts code for this mesh, in ${folder}: stop it, or leave out --allow-code here`,
      )
    let store: CodeStore | undefined
    try {
      await clearTemporaryFiles(folder, await namesIn(folder))
      // Without it, a package.json above the store would decide whether a shipped file is an ES module.
      await readOrCreate(join(folder, 'package.json'), () => Buffer.from('{}\n'), 1_024)
      await linkGreenroom(folder)
      store = new CodeStore({ ...settings, folder }, lock)
      for (const tree of await store.#disk.run('open')) store.#trees.set(tree.id, tree)
      return store
    } catch (error) {
      await (store?.close() ?? lock.release())
      throw error
    }
  }

  /**
   * Compares a version's trees with their manifests.
   *
   * @throws GreenroomError `CODE_MISSING` if it is absent or damaged
   */
  async check(version: string): Promise<void> {
    const ids = this.#treesOf(version)
    this.#touch(ids)
    for (const id of ids) {
      const why = await this.#disk.run('check', id)
      if (why !== undefined) throw missingVersion(this.folder, version, why)
    }
  }

  /**
   * Call it before a deployment runs. Only a folder can bring its own greenroom: `readManifest` refuses that in other code.
   *
   * @param who names the program in the error
   * @throws GreenroomError `RELEASE_TOO_OLD`, `CODE_MISSING`
   */
  requireSupported(version: string, who: string): void {
    const brought = this.#treesOf(version).flatMap((id) =>
      this.#greenrooms.getOrInsertComputed(this.#trees.get(id)!, () => broughtGreenrooms(this.folder, id)),
    )
    const tooOld = brought.find(isBelowFloor)
    if (tooOld !== undefined) throw releaseTooOld(who, tooOld)
  }

  /**
   * Keeps a version from eviction until the returned function is called.
   *
   * @param strength a weakly held version is evicted last, so that it never makes an upload fail
   * @throws GreenroomError `CODE_MISSING`
   */
  hold(version: string, strength: 'strong' | 'weak' = 'strong'): () => void {
    const ids = this.#treesOf(version)
    const holds = strength === 'weak' ? this.#weakHolds : this.#holds
    holds.add(ids)
    return () => {
      if (!holds.delete(ids) || strength === 'weak') return
      this.#touch(ids)
      // The time on the disk only orders evictions after a restart, so a failure harms nothing.
      for (const id of ids) this.#disk.run('touch', id).catch(() => {})
    }
  }

  /** Writes a version through to the disk, so that it survives a power cut. An upload does not wait for that. */
  async flush(version: string): Promise<void> {
    for (const tree of this.#treesOf(version).map((id) => this.#trees.get(id)!)) {
      if (this.#flushed.has(tree)) continue
      await this.#disk.run('flushTree', tree.id)
      this.#flushed.add(tree)
    }
    for (const name of ['trees', 'manifests', '.', '..']) await syncDirectory(join(this.folder, name))
  }

  /** Says which trees are absent or damaged, and keeps the others for {@link KEEP_OFFERED_MS}. */
  async offer(ids: readonly string[], digests: string): Promise<Pick<CodeOffer, 'missing' | 'known'>> {
    this.#touch(ids)
    const missing: string[] = []
    for (const id of ids)
      if (!this.#trees.has(id) || (await this.#disk.run('check', id)) !== undefined) missing.push(id)
    if (digests === '' || !missing.includes(ids.at(-1)!)) return { missing }
    const packages = new Set([...this.#trees.values()].map((tree) => tree.packages))
    const recent = this.#byAge().filter((id) => !packages.has(id))
    const known = await this.#disk.run('findBase', digests, recent.slice(-MAX_BASES).toReversed())
    return { missing, known }
  }

  /** Checks a version's manifests. @throws GreenroomError `CODE_REFUSED` */
  async begin(ids: readonly string[], packed: readonly (Uint8Array | null)[], base?: string): Promise<StoreUpload> {
    const id = ++this.#uploads
    const held = [...ids]
    const ended = Promise.withResolvers<void>()
    this.#holds.add(held)
    const needed = await this.#disk.run('plan', id, ids, packed, base).catch((error: unknown) => {
      this.#holds.delete(held)
      throw error
    })
    // The thread reads from these. A copy for each write would pile up until the thread's next garbage collection.
    const spares: Uint8Array[] = []
    return {
      ...needed,
      id,
      reserve: async (onWait) => await this.#reserve(id, ended.promise, onWait),
      write: async (bytes) => {
        let shared = spares.pop()
        if (shared === undefined || shared.length < bytes.length)
          shared = new Uint8Array(new SharedArrayBuffer(2 * bytes.length))
        shared.set(bytes)
        await this.#disk.run('write', id, shared.subarray(0, bytes.length))
        spares.push(shared)
      },
      commit: async () => {
        for (const tree of await this.#disk.run('commit', id)) this.#trees.set(tree.id, tree)
        this.#touch(ids)
      },
      end: async () => {
        // If the thread has ended, the next start cleans up.
        await this.#disk.run('drop', id).catch(() => {})
        this.#holds.delete(held)
        this.#reserved.delete(ended.promise)
        ended.resolve()
      },
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#disk.close().then(async () => await this.#lock.release())
    return this.#closing
  }

  async #reserve(upload: number, ended: Promise<void>, onWait: (isWaiting: boolean) => void): Promise<void> {
    while (this.#trees.size >= MAX_STORED_TREES) {
      const hasEvicted = await this.#evict()
      if (!hasEvicted) break
    }
    for (;;) {
      const shortage = await this.#disk.run('reserve', upload, this.#maxBytes)
      if (shortage === undefined) return void this.#reserved.add(ended)
      if (shortage.needed > this.#maxBytes) throw this.#full(shortage)
      if (await this.#evict()) continue
      if (this.#reserved.size === 0) throw this.#full(shortage)
      // Another upload may bring the same files, or fail.
      onWait(true)
      await Promise.race([ended, ...this.#reserved])
      onWait(false)
    }
  }

  /** Removes the least recently used tree that may go. Returns false if there is none. */
  async #evict(): Promise<boolean> {
    const held = new Set([...this.#holds].flat())
    const weaklyHeld = new Set([...this.#weakHolds].flat())
    const isIdle = (one: string): boolean => Date.now() - this.#trees.get(one)!.usedAt >= KEEP_OFFERED_MS
    const free = this.#byAge().filter((one) => !held.has(one) && isIdle(one))
    const id = free.find((one) => !weaklyHeld.has(one)) ?? free[0]
    if (id === undefined) return false
    this.#trees.delete(id)
    await this.#disk.run('remove', id)
    return true
  }

  /** The least recently used first, and own files before the packages that were used with them. */
  #byAge(): string[] {
    const rank = (tree: StoredTree): number => tree.usedAt + (tree.packages === undefined ? 0.5 : 0)
    return [...this.#trees.values()].toSorted((a, b) => rank(a) - rank(b)).map((tree) => tree.id)
  }

  #touch(ids: readonly string[]): void {
    const now = Date.now()
    for (const tree of ids.map((id) => this.#trees.get(id))) if (tree !== undefined) tree.usedAt = now
  }

  #treesOf(version: string): string[] {
    const packages = this.#trees.get(version)?.packages
    const ids = packages === undefined ? [version] : [version, packages]
    if (ids.every((id) => this.#trees.has(id))) return ids
    throw missingVersion(this.folder, version, 'it is not stored')
  }

  #full({ of, needed, free }: Shortage): GreenroomError {
    const sizes = `the upload needs ${showBytes(needed)}, and ${showBytes(Math.max(0, free))} are free`
    const rest = `Versions that run, are deployed or were used in the last ${KEEP_OFFERED_MS / 60_000} minutes stay`
    return new GreenroomError(
      'CODE_STORE_FULL',
      of === 'disk'
        ? `the disk of ${this.folder} is full: ${sizes}. Free some space on it`
        : `the code cache is full: ${sizes} of ${showBytes(this.#maxBytes)}. ${rest}. Raise the host's --code-cache-mb`,
    )
  }
}

async function checkFormat(folder: string): Promise<void> {
  const file = join(folder, 'format')
  const bytes = await readFile(file).catch(() => readOrCreate(file, () => Buffer.from(`${STORE_FORMAT}\n`), 1_024))
  const format = Number(new TextDecoder().decode(bytes))
  if (format > STORE_FORMAT)
    throw unusable(`the code cache ${folder} has format ${format}, which is too new: upgrade greenroom`)
  if (format !== STORE_FORMAT) throw unusable(`${file} is damaged: move ${folder} aside, and ship or deploy again`)
}

/** Shipped code must import the copy that its process has booted from. */
async function linkGreenroom(folder: string): Promise<void> {
  const link = join(folder, 'node_modules', 'greenroom')
  const own = packageAround(import.meta.dirname)
  if (own === undefined) throw unusable("greenroom's package was not found: mark it as 'external' in your bundler")
  if ((await readlink(link).catch(() => undefined)) === own.folder) return
  await mkdir(dirname(link), { recursive: true })
  await rm(link, { recursive: true, force: true })
  await symlink(own.folder, link, 'junction')
}

function unusable(message: string): GreenroomError {
  return new GreenroomError('CODE_STORE_UNUSABLE', message)
}
