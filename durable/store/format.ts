// The stored format, which all built-in stores share. Any change needs a migration (migrations.ts).
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { decode, encodeInPlace } from '../../rpc/codec/codec.ts'
import type { InstanceRule } from '../../rpc/codec/encode-graph.ts'
import { withFieldsOfInstances } from '../../rpc/codec/error-codec.ts'
import { showsTemporal, STORED_GUARD } from '../../rpc/codec/temporal.ts'
import { MAX_VALUE_DEPTH, transferable } from '../../rpc/codec/transferable.ts'
import type { FieldStore, Store, StoredReceipt, StoredRow, StoredTimer } from './store.ts'

/** The number of breaking migrations that this build knows, the first included. */
export const STORE_FORMAT = 1

/** Rows or timers in one page of a store. @limit Internal */
export const STORE_PAGE = 1_000
/** A page of rows, or the answer to a load, ends with the one that passes this size. @limit Internal */
export const STORE_PAGE_BYTES = 4 * 1024 * 1024
/** Receipts that one transaction purges. @limit Internal */
export const PURGE_SLICE = 5_000
/** How far one purge goes beyond the last while the store is ahead of the clock. @limit Internal */
export const PURGE_STEP_MS = 5_000
/** Receipts that one transaction looks at to erase results. @limit Internal */
export const ERASE_SLICE = 10_000
/** An entity's key, in UTF-8. @limit Entities */
const MAX_KEY_BYTES = 1_024
/** An entity's encoded state. Also the arguments of a timer or send, and the result of a call that writes. @limit Entities */
export const MAX_STATE_BYTES = 1024 * 1024

/** The names of timers begin with one of these. */
export const TIMER_PREFIX = 'timer:'
export const SEND_PREFIX = 'send:'

/** Under such paths replicas test their store, and keep schedules and declarations. No kind can have this name. */
export const OWN_PREFIX = 'greenroom/'

/** Stands in a receipt for a result that was erased. It is the one byte that no release can decode. */
export const ERASED_RESULT: Uint8Array = Uint8Array.of(0xc1)

/**
 * Precedes a value that has a Temporal value in it: a regular expression's tag, and `['', STORED_GUARD, value]`. An older
 * replica would otherwise compute with an error in that place. This way it fails, and its error quotes the flags.
 */
const TEMPORAL_GUARD = `\xD4\x78\x00\x93\xA0\xD9${String.fromCodePoint(STORED_GUARD.length)}${STORED_GUARD}`

/** The text of a field's number or date has its decimal form from this position on. */
export const NUMBER_AT = 17

/** The row that declares a kind's fields. Its `version` is the current one of those fields. */
export function declarationPath(kind: string): string {
  return `${OWN_PREFIX}fields/${kind}`
}

/** One item of a store's content. */
export type DumpEntry =
  | ({ readonly type: 'entity' } & StoredRow)
  | ({ readonly type: 'timer' } & StoredTimer)
  | ({ readonly type: 'receipt'; readonly path: string } & StoredReceipt)

/** A built-in store, which `greenroom entities` can also read and write in bulk. */
export interface BulkStore extends Omit<Store, keyof FieldStore>, FieldStore {
  /** The number of entities, timers and failing timers of each kind, in the order of the kinds. Pages of journals do not count. */
  kinds(): Promise<{ kind: string; entities: number; timers: number; failing: number }[]>
  /** The first 1,000 timers and sends of one path, in the order of `due`. */
  timersOf(path: string): Promise<StoredTimer[]>
  /** Yields the entities, timers and receipts of one snapshot, in this order and in pages. Writers do not wait for it. */
  dump(): AsyncGenerator<DumpEntry[]>
  /**
   * Inserts all pages in one transaction. If `pages` throws, nothing is inserted.
   *
   * @throws InvalidArgument naming the first entity or timer that exists already. An existing receipt is kept.
   */
  restore(pages: AsyncIterable<readonly DumpEntry[]>): Promise<void>
}

/** PostgreSQL's text has no NUL. This escape keeps order and prefixes. */
export function escapeText(text: string): string {
  return text.includes('\0') || text.includes('\x01')
    ? text.replaceAll('\x01', '\x01\x02').replaceAll('\0', '\x01\x01')
    : text
}

export function unescapeText(text: string): string {
  return text.replaceAll('\x01\x01', '\0').replaceAll('\x01\x02', '\x01')
}

/** Checks and escapes a key, a timer's name or a call's id. @throws InvalidArgument */
export function storedText(text: unknown, what: string, maxBytes: number): string {
  if (typeof text !== 'string') throw new InvalidArgument(`${what} must be a string, got ${showGiven(text)}`)
  if (!text.isWellFormed())
    throw new InvalidArgument(
      `${what} has half of a surrogate pair: cut text between characters, or use toWellFormed()`,
    )
  const escaped = escapeText(text)
  if (escaped.length <= maxBytes / 3 || Buffer.byteLength(escaped) <= maxBytes) return escaped
  throw new InvalidArgument(
    `${what} has ${Buffer.byteLength(escaped)} bytes, and at most ${maxBytes} are allowed: use a hash of it`,
  )
}

/** @throws InvalidArgument if the key is not text or too long */
export function pathOf(kind: string, key: unknown): string {
  return `${kind}/${storedText(key, `the key of an entity '${kind}'`, MAX_KEY_BYTES)}`
}

export function splitPath(path: string): { kind: string; key: string } {
  const at = path.indexOf('/')
  return { kind: path.slice(0, at), key: unescapeText(path.slice(at + 1)) }
}

/** The error of {@link BulkStore.restore}. */
export function existsAlready(
  entry: { readonly path: string; readonly name?: string },
  location: string,
): InvalidArgument {
  const { kind, key } = splitPath(entry.path)
  const timer = entry.name === undefined ? '' : `${showGiven(unescapeText(entry.name))} of `
  return new InvalidArgument(
    `${timer}the entity ${kind} ${showGiven(key)} exists already in ${location}, so nothing was imported: use an empty store`,
  )
}

/** Encodes a value as a string of one character for each byte, which is compact and quick to compare. */
export function pack(value: unknown, what: string, instances?: InstanceRule): string {
  const tree = transferable(value, what, MAX_VALUE_DEPTH, instances)
  const packed = instances === 'flatten' ? withFieldsOfInstances(() => packTree(tree)) : packTree(tree)
  return showsTemporal(packed) ? TEMPORAL_GUARD + packed : packed
}

/** Like {@link pack} without its checks, for a tree of the library's own values. */
export function packTree(value: unknown): string {
  return fromBytes(encodeInPlace(value))
}

export function unpack(packed: string): unknown {
  return decode(toBytes(packed))
}

export function toBytes(packed: string): Uint8Array {
  return Buffer.from(packed, 'latin1')
}

export function fromBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}
