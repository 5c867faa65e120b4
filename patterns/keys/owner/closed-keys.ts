import { decode, encodeInPlace } from '../../../rpc/codec/codec.ts'
import { transferable } from '../../../rpc/codec/transferable.ts'
import type { Kind } from '../kind/kind.ts'
import type { ClosedKey } from '../kind/messages.ts'

/** What a closed key counts besides its name and its state. */
const ENTRY_BYTES = 256

/** What `close` has returned for the keys of one shard. */
export class ClosedKeys {
  bytes = 0
  readonly #kind: Kind
  readonly #entries = new Map<string, ClosedKey>()

  constructor(kind: Kind, entries: readonly ClosedKey[] = []) {
    this.#kind = kind
    for (const entry of entries) this.#add(entry)
  }

  get size(): number {
    return this.#entries.size
  }

  has(key: string): boolean {
    return this.#entries.has(key)
  }

  list(): ClosedKey[] {
    return [...this.#entries.values()]
  }

  /** Returns a copy for this version of the code. @throws the error of a migration */
  read(key: string): unknown {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    let handed = decode(entry.bytes)
    for (const migrate of this.#kind.migrations.slice(entry.version)) if (handed !== undefined) handed = migrate(handed)
    return handed
  }

  /** @param wasOpen whether the next owner opens it at once @throws InvalidArgument if the value cannot be sent */
  keep(key: string, handed: unknown, wasOpen: boolean): void {
    if (handed === undefined && !wasOpen) return
    // A pooled buffer would keep its whole slab in memory.
    const bytes = new Uint8Array(encodeInPlace(transferable(handed, 'the result of close')))
    this.#add({ key, bytes, version: this.#kind.migrations.length, wasOpen })
  }

  delete(key: string): void {
    const entry = this.#entries.get(key)
    if (entry !== undefined) this.bytes -= bytesOf(entry)
    this.#entries.delete(key)
  }

  #add(entry: ClosedKey): void {
    this.#entries.set(entry.key, entry)
    this.bytes += bytesOf(entry)
  }
}

export function bytesOf({ key, bytes }: ClosedKey): number {
  return ENTRY_BYTES + key.length + bytes.byteLength
}
