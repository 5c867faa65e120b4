// A run's journal: all that has happened to it, in order. Entries are only ever appended.
import { LimitExceeded } from '../../node/errors/errors.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { baseNameOf } from '../kind/run-names.ts'
import type { Cancel } from '../kind/run-requests.ts'
import { fromBytes, pack, toBytes } from '../store/format.ts'
import type { StoredTimer } from '../store/store.ts'
import { unpackCall } from '../store/stored-call.ts'
import { pageName } from '../store/timer-names.ts'
import type { OpenNursery, Run } from './run.ts'

/** The encoded arguments or result of a run, result of a step, or value of a signal. @limit Workflows */
const MAX_RUN_VALUE_BYTES = 1_000_000
/** What an entry takes beside its value. */
const ENTRY_MARGIN_BYTES = 4_096
/** The tail of a journal moves to a page at this size. PostgreSQL would compress a row of twice that. */
const PAGE_BYTES = 1_200
/** Pages that are loaded at once. */
const PAGES_AT_ONCE = 256

/** An operation that has ended. It has failed if it has the field `error`. */
export interface OperationEntry {
  readonly type: 'step' | 'sleep' | 'receive' | 'nursery' | 'start' | 'join'
  readonly id: string
  /** When it began, and how long it took. */
  readonly at: number
  readonly ms: number
  /** That of a `receive` is filled in from its signal when the journal is read. */
  value?: unknown
  readonly error?: unknown
  /** For a step: the number of its last attempt unless that is 1, and where its error was thrown. */
  readonly attempt?: number
  readonly place?: string | undefined
  /** For a start: the child's workflow. It is left out if a cancel has come first. */
  readonly workflow?: string
  /** For a join: why the nursery has cancelled itself, and the cancel of a scope around it. */
  readonly cause?: OpenNursery['cause']
  readonly cancel?: Cancel | undefined
}

/** A child has ended. With neither `value` nor `error`, it has followed the nursery's cancel. */
export interface ChildEntry {
  readonly type: 'child'
  readonly nursery: string
  readonly child: string
  readonly value?: unknown
  readonly error?: unknown
}

export type Entry =
  | OperationEntry
  | ChildEntry
  | { readonly type: 'args'; readonly args: readonly unknown[] }
  | { readonly type: 'signal'; readonly name: string; readonly value: unknown; readonly at: number }
  /** An operator has had a failed step run again. */
  | { readonly type: 'retry'; readonly id: string }

export type LoadTimer = (timer: Pick<StoredTimer, 'path' | 'name'>) => Promise<StoredTimer | undefined>

/** A page of a journal is not in the store. */
export class PageMissing extends Error {}

/** @param what names the value in errors @throws InvalidArgument, LimitExceeded */
export function encodeValue(value: unknown, what: string): Uint8Array {
  const packed = pack(value, what)
  if (packed.length <= MAX_RUN_VALUE_BYTES + ENTRY_MARGIN_BYTES) return toBytes(packed)
  throw new LimitExceeded(
    'MAX_RUN_VALUE_BYTES',
    `${what}: ${packed.length} bytes are over ${MAX_RUN_VALUE_BYTES}; store it elsewhere, and pass its name`,
  )
}

/** Appends an encoded entry. A small one stays in the tail, where the driver finds it without a load. */
export function append(run: Run, entry: Uint8Array, setPage: (index: number, entries: Uint8Array[]) => void): void {
  const closePage = (): void => {
    setPage(run.pages, run.tail)
    run.pages += 1
    run.tail = []
  }
  const tailBytes = run.tail.reduce((sum, { length }) => sum + length, 0)
  if (tailBytes > 0 && tailBytes + entry.length > PAGE_BYTES) closePage()
  run.tail.push(entry)
  run.entries += 1
  run.bytes += entry.length
  if (entry.length > PAGE_BYTES) closePage()
}

/** Yields the encoded entries of each page from `first` on, and then those of the tail. @throws PageMissing, StoreFailed */
async function* readPages(load: LoadTimer, path: string, run: Run, first = 0): AsyncGenerator<Uint8Array[]> {
  for (let from = first; from < run.pages; from += PAGES_AT_ONCE) {
    const indexes = Array.from({ length: Math.min(PAGES_AT_ONCE, run.pages - from) }, (_, at) => from + at)
    const pages = await Promise.all(indexes.map(async (index) => await load({ path, name: pageName(index) })))
    for (const [at, page] of pages.entries()) {
      if (page === undefined) throw new PageMissing(`page ${from + at} of its journal is not in the store`)
      yield unpackCall(fromBytes(page.body)).args as Uint8Array[]
    }
  }
  yield run.tail
}

export async function* readEntries(load: LoadTimer, path: string, run: Run, first = 0): AsyncGenerator<Entry> {
  for await (const page of readPages(load, path, run, first)) for (const entry of page) yield decode(entry) as Entry
}

/** What a driver has read of a journal, and has not used yet. */
export class Journal {
  args: readonly unknown[] = []
  /** By id, in the order of their ends. */
  readonly operations = new Map<string, OperationEntry>()
  readonly #load: LoadTimer
  readonly #path: string
  /** By name, the values that have not been received. */
  readonly #signals = new Map<string, unknown[]>()
  /** By nursery. */
  readonly #children = new Map<string, ChildEntry[]>()
  /** The page that was the tail at the last read, and the position of its first entry. */
  #page = { index: 0, position: 0 }
  #position = 0

  constructor(load: LoadTimer, path: string) {
    this.#load = load
    this.#path = path
  }

  /** Reads the entries that are new in this committed row. It may be repeated after a failure. @throws PageMissing, StoreFailed */
  async catchUp(run: Run): Promise<void> {
    const tail = { index: run.pages, position: run.entries - run.tail.length }
    if (this.#position >= tail.position) this.#readPage(run.tail, tail.position)
    else {
      let { position } = this.#page
      for await (const page of readPages(this.#load, this.#path, run, this.#page.index)) {
        this.#readPage(page, position)
        position += page.length
      }
    }
    this.#page = tail
  }

  take(id: string): OperationEntry | undefined {
    const entry = this.operations.get(id)
    this.operations.delete(id)
    return entry
  }

  /** The children of a nursery, in the order of their ends. */
  takeChildren(nursery: string): ChildEntry[] {
    const children = this.#children.get(nursery) ?? []
    this.#children.delete(nursery)
    return children
  }

  #readPage(page: readonly Uint8Array[], position: number): void {
    for (const entry of page.slice(this.#position - position)) {
      this.#add(decode(entry) as Entry)
      this.#position += 1
    }
  }

  #add(entry: Entry): void {
    switch (entry.type) {
      case 'args':
        this.args = entry.args
        return
      case 'signal':
        return pushTo(this.#signals, entry.name, entry.value)
      case 'child':
        return pushTo(this.#children, entry.nursery, entry)
      case 'retry':
        return void this.operations.delete(entry.id)
      default:
        if (entry.type === 'receive' && !('error' in entry))
          entry.value = this.#signals.get(baseNameOf(entry.id))!.shift()
        this.operations.set(entry.id, entry)
    }
  }
}

function pushTo<T>(lists: Map<string, T[]>, name: string, item: T): void {
  const list = lists.get(name)
  if (list === undefined) lists.set(name, [item])
  else list.push(item)
}
