import { Buckets, type Slot } from '../../../discovery/core/registry/buckets.ts'
import { hashVersion, hashOf } from '../../../discovery/core/registry/digest.ts'
import type { VerifiedRecord } from '../../../discovery/core/registry/fact.ts'
import { Multimap, type Member } from '../../../discovery/core/registry/members.ts'
import { sameStrings } from '../../../discovery/core/registry/version.ts'

/** An actor that registries of this process may know, with all records of it that were met. */
export interface Entry extends Slot {
  readonly index: number
  readonly versions: Pooled[]
}

/** One record of an actor; all registries that show it share it, and none changes it. */
export interface Pooled extends Member {
  readonly entry: Entry
  /** Counted from 1 in its entry. */
  readonly number: number
}

/** What a registry notes of an entry is one byte: the number of the record that it shows, or 0. */
const mostVersions = 255

/** The records that thousands of registries in this process know, each kept once. */
export class Pool {
  readonly buckets = new Buckets()
  readonly entries: Entry[] = []
  readonly roots: Entry[] = []
  readonly children = new Multimap<Entry>()
  readonly names = new Multimap<Entry>()
  readonly groups = new Multimap<Entry>()
  readonly #byId = new Map<string, Entry>()

  get(peerId: string): Entry | undefined {
    return this.#byId.get(peerId)
  }

  /** The shared form of a record; undefined when it cannot be found by what the actor's first one is found by. */
  add(known: VerifiedRecord): Pooled | undefined {
    const { record, signed } = known
    const entry = this.#byId.get(record.peerId) ?? this.#enter(known)
    const [first] = entry.versions
    if (first !== undefined && !isFoundAlike(first.known, known)) return undefined
    for (const version of entry.versions) if (version.known === known) return version
    if (entry.versions.length === mostVersions) return undefined
    const [a, b] = hashVersion(record.peerId, record, signed.signature)
    const number = entry.versions.length + 1
    const { hash } = entry
    const pooled = { hash, shown: true, first: a, second: b, next: undefined, known, hiddenAt: 0, entry, number }
    entry.versions.push(pooled)
    return pooled
  }

  #enter({ record }: VerifiedRecord): Entry {
    const { peerId, name, parent, meta } = record
    const entry: Entry = {
      hash: hashOf(peerId),
      shown: false,
      first: 0,
      second: 0,
      next: undefined,
      index: this.entries.length,
      versions: [],
    }
    this.#byId.set(peerId, entry)
    this.entries.push(entry)
    this.buckets.put(entry)
    this.names.add(name, entry)
    for (const group of meta.groups ?? []) this.groups.add(group, entry)
    if (parent === undefined) this.roots.push(entry)
    else this.children.add(parent, entry)
    return entry
  }
}

function isFoundAlike({ record: a }: VerifiedRecord, { record: b }: VerifiedRecord): boolean {
  return a.name === b.name && a.parent === b.parent && sameStrings(a.meta.groups ?? [], b.meta.groups ?? [])
}
