import { compareAge, compareVersions } from '../../discovery/core/registry/version.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import type { Directory, Discovery } from '../../discovery/shell/discovery.ts'
import { includesName, sameName } from '../../node/input/names.ts'
import type { DirectoryChange } from '../gateway/guest-view.ts'

/** What a guest's look-ups find: its own tree, and the actors that its gateway shows. */
export class GuestDirectory implements Directory {
  #discovery: Discovery | undefined
  readonly #address: string
  readonly #remote = new Map<string, ActorRecord>()

  /** @param address the gateway's address, which becomes that of every actor behind it */
  constructor(address: string) {
    this.#address = address
  }

  /** Makes this the directory of an actor's look-ups, and reports further changes to its watchers. */
  attach(discovery: Discovery): void {
    this.#discovery = discovery
    discovery.directory = this
  }

  get(peerId: string): ActorRecord | undefined {
    return this.#discovery?.state.registry.get(peerId) ?? this.#remote.get(peerId)
  }

  find(name: string): ActorRecord[] {
    return this.#callable((record) => sameName(record.name, name))
  }

  members(group: string): ActorRecord[] {
    return this.#callable(({ meta }) => includesName(meta.groups, group))
  }

  *actors(): Generator<ActorRecord> {
    yield* this.#discovery?.state.registry.actors() ?? []
    yield* this.#remote.values()
  }

  /** Applies the full list that follows each connect. */
  replace(all: readonly DirectoryChange[]): void {
    const listed = new Map(all.map(({ record }) => [record.peerId, record.inc]))
    for (const record of this.#remote.values())
      if (listed.get(record.peerId) !== record.inc) this.apply([{ type: 'down', record }])
    this.apply(all)
  }

  apply(changes: readonly DirectoryChange[]): void {
    for (const { type, record: given, why = 'dead' } of changes) {
      const record = { ...given, addrs: [this.#address] }
      const previous = this.#remote.get(record.peerId)
      if (type === 'down') {
        if (this.#remote.delete(record.peerId)) this.#discovery?.report({ type, record, why })
      } else if (previous === undefined || compareVersions(record, previous) !== 0) {
        this.#remote.set(record.peerId, record)
        this.#discovery?.report(previous === undefined ? { type: 'up', record } : { type: 'updated', record, previous })
      }
    }
  }

  #callable(matches: (record: ActorRecord) => boolean): ActorRecord[] {
    return [...this.actors()].filter((record) => record.status === 'up' && matches(record)).sort(compareAge)
  }
}
