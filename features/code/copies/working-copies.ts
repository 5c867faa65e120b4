import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { visible } from '../../../node/actor/safe-text.ts'
import type { DiskThread } from '../cache/disk-thread.ts'
import { copyFolder, type CopySpec } from './copy-spec.ts'
import type { DeploymentCopies } from './deployment-copies.ts'

/** The part of the code store that copies are made from. */
interface Source {
  readonly folder: string
  check(version: string): Promise<void>
}

/** The writable folders in which deployments run. The store's thread does the work on the disk. */
export class WorkingCopies {
  readonly #store: Source
  readonly #disk: DiskThread
  readonly #dataFolder: string
  /** By folder. Instances that start together share one preparation. */
  readonly #preparing = new Map<string, Promise<void>>()

  constructor(store: Source, disk: DiskThread, dataFolder: string) {
    this.#store = store
    this.#disk = disk
    this.#dataFolder = dataFolder
  }

  /** The top of the copy. */
  folderOf(spec: CopySpec): string {
    return copyFolder(this.#store.folder, spec)
  }

  /**
   * Makes the copy, unless it exists. It checks the stored version whenever it reads it, which a restart does not.
   *
   * @param replaced in a rollout, the copy that still runs. A rollout also brings back removed files.
   * @throws GreenroomError `CODE_MISSING`, `CODE_STORE_FULL`, or `DEPLOY_FAILED` if a path cannot be persisted
   */
  async prepare(spec: CopySpec, replaced?: CopySpec): Promise<void> {
    const folder = this.folderOf(spec)
    const prepare = async (): Promise<void> =>
      await this.#prepare(spec, replaced).finally(() => this.#preparing.delete(folder))
    await this.#preparing.getOrInsertComputed(folder, prepare)
  }

  /** Adds the files that other versions have in some folders of the project. Returns their paths, relative to its root. */
  async keepAssets(spec: CopySpec, folders: readonly string[], others: readonly CopySpec[]): Promise<string[]> {
    return await this.#run(spec.name, 'keepAssets', spec, folders, others)
  }

  /** The folders of the project whose hashed scripts or styles the next version lacks. Both copies must be there. */
  async vanishingAssets(old: CopySpec, next: CopySpec): Promise<string[]> {
    const folders = await this.#run(old.name, 'vanishingAssets', old, next)
    return folders.map(visible)
  }

  /** Sentences about the written files that a rollout would hide, although the user has not asked for that. */
  async wouldHide(running: CopySpec | undefined, next: CopySpec): Promise<string[]> {
    const sentences = await this.#run(next.name, 'wouldHide', running, next)
    return sentences.map(visible)
  }

  /** Retires the copy of a release that has stopped. Returns sentences about the files that it wrote. */
  async leftBehind(old: CopySpec, next: CopySpec): Promise<string[]> {
    const sentences = await this.#run(old.name, 'leftBehind', old, next)
    return sentences.map(visible)
  }

  /** Retires a deployment's other copies, which must have stopped. Returns sentences for the user. */
  async keepOnly(name: string, kept: readonly CopySpec[]): Promise<string[]> {
    const sentences = await this.#run(name, 'keepOnly', kept)
    return sentences.map(visible)
  }

  async #prepare(spec: CopySpec, replaced: CopySpec | undefined): Promise<void> {
    const isThere = await this.#run(spec.name, 'resume', spec, replaced)
    if (!isThere) return await this.#build(spec, replaced)
    if (replaced === undefined) return
    await this.#store.check(spec.version)
    await this.#run(spec.name, 'refill', spec)
  }

  async #build(spec: CopySpec, replaced: CopySpec | undefined): Promise<void> {
    const { name } = spec
    const aside = join(this.#store.folder, 'tmp', randomUUID())
    try {
      // This comes before the check, since the upload that repairs a damaged tree removes them.
      await this.#run(name, 'rescueAddedFiles', spec, aside)
      await this.#store.check(spec.version)
      const { record, unflushed } = await this.#run(name, 'build', spec, aside, replaced)
      await this.#disk.run('flush', unflushed)
      await this.#run(name, 'commit', spec, aside, record)
    } finally {
      // If the thread has ended, the next start cleans up.
      await this.#run(name, 'discard', aside).catch(() => {})
    }
  }

  async #run<Method extends keyof DeploymentCopies>(
    name: string,
    method: Method,
    ...args: Parameters<DeploymentCopies[Method]>
  ): Promise<ReturnType<DeploymentCopies[Method]>> {
    const result = await this.#disk.run('onCopies', this.#dataFolder, name, method, args)
    return result as ReturnType<DeploymentCopies[Method]>
  }
}
