import { dirname } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { CodeStore } from '../code/store/code-store.ts'
import { type Release, releasesOf, type StoredRecord } from './deployment.ts'
import { RecordFiles } from './record-files.ts'

interface Entry {
  readonly record: StoredRecord
  /** Each keeps one of the record's versions in the store. */
  readonly holds: readonly (() => void)[]
}

const log = areaLog('nursery')

/** A root's records of its deployments, by name. It keeps their versions in the store. A change reaches the disk first. */
export class DeploymentRecords {
  readonly #store: CodeStore
  readonly #files: RecordFiles
  readonly #entries = new Map<string, Entry>()
  readonly #unreadable = new Map<string, string>()

  constructor(store: CodeStore) {
    this.#store = store
    this.#files = new RecordFiles(dirname(store.folder))
  }

  /** Why each of the other files cannot be read. */
  get unreadable(): ReadonlyMap<string, string> {
    return this.#unreadable
  }

  get(name: string): StoredRecord | undefined {
    return this.#entries.get(name)?.record
  }

  /** The names of the readable records. */
  names(): string[] {
    return [...this.#entries.keys()]
  }

  /** Reads all files, and logs those that cannot be read. */
  async load(): Promise<void> {
    try {
      for (const name of await this.#files.names()) await this.read(name)
    } catch (error) {
      log.error(`no deployment is started, because their folder cannot be read: ${describeError(error)}`)
    }
    for (const [name, problem] of this.#unreadable) log.warn(`deployment ${name} is not started: ${problem}`)
  }

  /** Reads one file. A failure goes to {@link unreadable}. */
  async read(name: string): Promise<void> {
    try {
      this.#keep(name, await this.#files.read(name))
      this.#unreadable.delete(name)
    } catch (error) {
      this.#unreadable.set(name, (error as Error).message)
    }
  }

  async write(record: StoredRecord): Promise<void> {
    await this.#files.write(record)
    this.#keep(record.name, record)
  }

  async remove(name: string): Promise<void> {
    await this.#files.remove(name)
    this.#keep(name, undefined)
  }

  #keep(name: string, record: StoredRecord | undefined): void {
    // The new holds come first, so that a version in both records is never free.
    const holds = releasesOf(record).flatMap((release) => this.#hold(release) ?? [])
    for (const unhold of this.#entries.get(name)?.holds ?? []) unhold()
    if (record === undefined) this.#entries.delete(name)
    else this.#entries.set(name, { record, holds })
  }

  #hold(release: Release): (() => void) | undefined {
    try {
      return this.#store.hold(release.version)
    } catch {
      // A start of that version reports that it is missing.
      return undefined
    }
  }
}
