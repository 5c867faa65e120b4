import { dirname } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError, GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import type { CodeStore } from '../../features/code/cache/code-store.ts'
import { readyReleasesOf, type Release, type StoredRecord } from './deployment.ts'
import { KeyedQueue } from './keyed-queue.ts'
import { canonical, emptyPlan, latestStamp } from '../policy/plan.ts'
import { RecordFiles } from './record-files.ts'

/**
 * Records on one host, with those of deployments that run elsewhere. Beyond that, the oldest undeploy is forgotten.
 * @limit Deployments
 */
const MAX_RECORDS = 4_096

interface Entry {
  readonly record: StoredRecord
  /** Each keeps one of the record's versions in the store. */
  readonly holds: readonly (() => void)[]
}

const log = areaLog('deploy')

/** A root's records of its deployments, by name. It keeps their versions in the store. A change reaches the disk first. */
export class DeploymentRecords {
  onChange: (name: string) => void = () => {}
  readonly #store: CodeStore
  readonly #writes = new KeyedQueue()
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

  getOrEmpty(name: string): StoredRecord {
    return this.get(name) ?? { name, serial: 0, hosts: [], plan: emptyPlan(name) }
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

  /** Replaces a record by a function of its latest value. @throws GreenroomError `DEPLOYMENT_UNREADABLE`, LimitExceeded */
  async update(name: string, change: (before: StoredRecord) => StoredRecord): Promise<void> {
    if (!this.#entries.has(name)) await this.#makeRoom()
    await this.#writes.run(name, async () => {
      this.requireReadable(name)
      const before = this.getOrEmpty(name)
      const record = change(before)
      if (canonical(record) === canonical(before)) return
      await this.#files.write(record)
      this.#keep(name, record)
      this.onChange(name)
    })
  }

  requireReadable(name: string): void {
    const problem = this.#unreadable.get(name)
    if (problem !== undefined) throw new GreenroomError('DEPLOYMENT_UNREADABLE', problem)
  }

  async untilWritten(): Promise<void> {
    await this.#writes.untilIdle()
  }

  async #makeRoom(): Promise<void> {
    if (this.#entries.size < MAX_RECORDS) return
    const [oldest] = Array.from(this.#entries.values(), ({ record }) => record)
      .filter(({ current, plan }) => current === undefined && plan.hosts.length === 0)
      .toSorted((a, b) => latestStamp(a.plan) - latestStamp(b.plan))
    if (oldest === undefined)
      throw new LimitExceeded('MAX_RECORDS', `it knows of ${MAX_RECORDS} deployments: undeploy one`)
    await this.#writes.run(oldest.name, async () => {
      if (this.get(oldest.name) !== oldest) return
      await this.#files.remove(oldest.name)
      this.#keep(oldest.name, undefined)
      this.onChange(oldest.name)
    })
  }

  #keep(name: string, record: StoredRecord | undefined): void {
    // The new holds come first, so that a version in both records is never free.
    const holds = [
      ...readyReleasesOf(record).flatMap((release) => this.#hold(release, 'strong') ?? []),
      ...(record?.others ?? []).flatMap((release) => this.#hold(release, 'weak') ?? []),
    ]
    for (const unhold of this.#entries.get(name)?.holds ?? []) unhold()
    if (record === undefined) this.#entries.delete(name)
    else this.#entries.set(name, { record, holds })
  }

  #hold(release: Release, strength: 'strong' | 'weak'): (() => void) | undefined {
    try {
      return this.#store.hold(release.version, strength)
    } catch {
      // A start of that version reports that it is missing.
      return undefined
    }
  }
}
