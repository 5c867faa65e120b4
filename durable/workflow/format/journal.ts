// A run's journal: all that has happened to it, in order. Entries are only appended, until a restart drops them
// or a retry edits them.
import { LimitExceeded } from '../../../node/errors/errors.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import type { InstanceRule } from '../../../rpc/codec/encode-graph.ts'
import { baseNameOf, firstTryOf } from '../../kind/run-names.ts'
import type { Cancel } from '../../kind/run-requests.ts'
import { fromBytes, pack, toBytes } from '../../store/format.ts'
import type { StoredTimer } from '../../store/store.ts'
import { unpackCall } from '../../store/stored-call.ts'
import { pageName } from '../../store/timer-names.ts'
import { decodeWithoutClients } from './old-clients.ts'
import type { Restart } from './operation-types.ts'
import type { Extra } from './result-copier.ts'
import { type GroupMark, type OpenNursery, type Run, RUN_SCOPE } from './run.ts'
import { restoreExtras } from './step-result.ts'

/** The encoded arguments or result of a run, result of a step, or value of a signal. @limit Workflows */
export const MAX_RUN_VALUE_BYTES = 1_000_000
/** The bytes that an entry may take beside its value. */
const ENTRY_MARGIN_BYTES = 4_096
/** The tail of a journal moves to a page at this size. PostgreSQL would compress a row of twice that. */
const PAGE_BYTES = 1_200
/** Pages that are loaded at once. */
const PAGES_AT_ONCE = 256

/** The order in which a wave's successes are answered: that of their `ends`, or of their `calls`. See replay/older-orders.ts. */
export type WaveOrder = 'calls' | 'ends'

/**
 * Comes before the first group that would be answered in another order without it. It has the form of an operation, so
 * a release that does not know it gives the run up.
 */
export const ORDER_MARK = { type: 'cancel', id: 'steps that need greenroom 0.8.0 (upgrade this replica)#1' } as const

/** The order of the steps after each mark, by the mark's id. */
const ORDER_AFTER_MARK: ReadonlyMap<string, WaveOrder> = new Map([
  ['steps that need greenroom 0.7.0 (upgrade this replica)#1', 'calls'],
  [ORDER_MARK.id, 'ends'],
])

/** An operation that has ended. It has failed if it has the field `error`. */
export interface OperationEntry {
  readonly type: 'step' | 'sleep' | 'receive' | 'nursery' | 'start' | 'next' | 'cancel' | 'join'
  readonly id: string
  /** When the operation began, and how long it took. */
  readonly at: number
  readonly ms: number
  /** The result. A `receive` stores none, and gets its signal's value when the journal is read. */
  value?: unknown
  readonly error?: unknown
  /** For a step: the number of its last attempt unless that is 1, and where its error was thrown. */
  readonly attempt?: number
  readonly place?: string | undefined
  /** For a step that has run together with others. */
  readonly group?: GroupMark
  /** For a step whose number depends on timing: the branch that has called it. */
  readonly branch?: string
  /** The entry's index in the journal, and the order of the last mark before it. Neither is stored: reading fills them in. */
  position?: number
  order?: WaveOrder | undefined
  /** Set inside `flow.shield`. */
  readonly isShielded?: true
  /** For a failed step: set if the code does not get the error, but runs the step again. */
  readonly isRetried?: true
  /** For a failed step: whether an attempt has called an entity after a read of `flow.now()`, if that is known. */
  readonly hasSentTime?: boolean
  /** For a receive: the signal's name, unless that is the operation's. */
  readonly signal?: string
  /** For a step: what its value or error has beside plain data. */
  readonly extras?: readonly Extra[]
  /** For a start: the child's workflow. It is left out if a cancel has come first. */
  readonly workflow?: string
  /** For a join: why the nursery has cancelled itself, and the cancel of a scope around it. */
  readonly cause?: OpenNursery['cause']
  readonly cancel?: Cancel | undefined
}

/** How an operation has ended, for the code. */
export type OperationResult = Partial<OperationEntry> & { readonly isAdded?: true }

/** A child has ended. With neither `value` nor `error`, it has followed the nursery's cancel. */
export interface ChildEntry {
  readonly type: 'child'
  readonly nursery: string
  readonly child: string
  readonly value?: unknown
  readonly error?: unknown
}

/** Records a retry. */
export interface RetryEntry {
  readonly type: 'retry'
  /** Empty, except in an entry of release 0.5.0. That names the retried step, and has no other field. */
  readonly id: string
  readonly at?: number
  /** The retry's options, for `runs show`. */
  readonly flags?: string
  /** Whether `flow.now()` moves to `at`. */
  readonly setsTime?: boolean
  /** The ids of the steps that this retry has marked with `isRetried`. */
  readonly steps?: readonly string[]
  /** The last start of a child that goes on. Up to there, the code must compute the same names and arguments as before. */
  readonly lastStart?: string | undefined
}

export type Entry =
  | OperationEntry
  | ChildEntry
  | { readonly type: 'args'; readonly args: readonly unknown[] }
  /** Begins a round. Of the signals in the kept pages, the last `unread` of each name are still unread. */
  | { readonly type: 'restart'; readonly unread: Run['unread'] }
  | { readonly type: 'signal'; readonly name: string; readonly value: unknown; readonly at: number }
  /** Stands for an operation that a retry has undone, and for the signal that it had received. */
  | { readonly type: 'undone'; readonly id: string; readonly signal?: string }
  | RetryEntry

interface Page {
  readonly index: number
  readonly entries: readonly Uint8Array[]
}

export type LoadTimer = (timer: Pick<StoredTimer, 'path' | 'name'>) => Promise<StoredTimer | undefined>

/** A page of a journal is not in the store. */
export class PageMissing extends Error {}

/** @param what names the value in errors @throws InvalidArgument, LimitExceeded */
export function encodeValue(value: unknown, what: string, instances?: InstanceRule): Uint8Array {
  const packed = pack(value, what, instances)
  if (packed.length <= MAX_RUN_VALUE_BYTES + ENTRY_MARGIN_BYTES) return toBytes(packed)
  throw new LimitExceeded(
    'MAX_RUN_VALUE_BYTES',
    `${what}: ${packed.length} bytes are over ${MAX_RUN_VALUE_BYTES}; store it elsewhere, and pass its name`,
  )
}

/** Marks an entry if its operation is in a shield, and so lacks the run's scope. */
export function shieldField(scopes: readonly string[]): Pick<OperationEntry, 'isShielded'> | undefined {
  return scopes[0] === RUN_SCOPE ? undefined : { isShielded: true }
}

/** Appends an encoded entry. A small one stays in the tail, where the driver finds it without a load. */
export function append(run: Run, entry: Uint8Array, closePage: () => void): void {
  const tailBytes = run.tail.reduce((sum, { length }) => sum + length, 0)
  if (tailBytes > 0 && tailBytes + entry.length > PAGE_BYTES) closePage()
  run.tail.push(entry)
  run.entries += 1
  run.bytes += entry.length
  if (entry.length > PAGE_BYTES) closePage()
}

/** Yields the encoded entries of each page. The tail counts as the page after the last. @throws PageMissing, StoreFailed */
async function* readPages(load: LoadTimer, path: string, run: Run, indexes: readonly number[]): AsyncGenerator<Page> {
  const read = async (index: number): Promise<Page> => {
    if (index === run.pages) return { index, entries: run.tail }
    const page = await load({ path, name: pageName(index) })
    if (page === undefined) throw new PageMissing(`page ${index} of its journal is not in the store`)
    return { index, entries: unpackCall(fromBytes(page.body)).args as Uint8Array[] }
  }
  for (let from = 0; from < indexes.length; from += PAGES_AT_ONCE)
    yield* await Promise.all(indexes.slice(from, from + PAGES_AT_ONCE).map(read))
}

/** The indexes of the pages from `first` to the tail. By default they are those of the current round. */
function pagesFrom({ pages, round }: Run, first = round?.firstPage ?? 0): number[] {
  return Array.from({ length: pages + 1 - first }, (_, at) => first + at)
}

/** Yields the pages of the current round. @throws PageMissing, StoreFailed */
export function readRound(load: LoadTimer, path: string, run: Run): AsyncGenerator<Page> {
  return readPages(load, path, run, pagesFrom(run))
}

/** @throws PageMissing, StoreFailed */
export async function* readEntries(load: LoadTimer, path: string, run: Run, first?: number): AsyncGenerator<Entry> {
  for await (const { entries } of readPages(load, path, run, pagesFrom(run, first)))
    for (const entry of entries) yield decodeWithoutClients(entry) as Entry
}

/** Reads page by page, because the arguments are nearly always in the first. @throws PageMissing, StoreFailed */
export async function readArguments(load: LoadTimer, path: string, run: Run): Promise<readonly unknown[] | undefined> {
  for (const index of pagesFrom(run)) {
    const [page] = await Array.fromAsync(readPages(load, path, run, [index]))
    const found = page!.entries
      .map((entry) => decodeWithoutClients(entry) as Entry)
      .find((entry) => entry.type === 'args')
    if (found !== undefined) return found.args
  }
  return undefined
}

/** What a driver has read of a journal, and has not used yet. */
export class Journal {
  args: readonly unknown[] = []
  /** That of the last order mark. */
  order: WaveOrder | undefined
  /** By id, in the order of their ends. */
  readonly operations = new Map<string, OperationEntry>()
  /** How often a retry has undone each step or start, by id. */
  readonly undone = new Map<string, number>()
  readonly retries: { readonly entry: RetryEntry; readonly operationsBefore: number }[] = []
  readonly #load: LoadTimer
  readonly #path: string
  /** The unread signals, by name. `number` gives their order of arrival. */
  readonly #signals = new Map<string, { value: unknown; page: number; number: number }[]>()
  #signalsRead = 0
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
    const { round } = run
    if (round !== undefined && this.#page.position < round.firstEntry) await this.#enterRound(run, round)
    const tail = { index: run.pages, position: run.entries - run.tail.length }
    if (this.#position >= tail.position) this.#readPage({ index: tail.index, entries: run.tail }, tail.position)
    else {
      let { position } = this.#page
      for await (const page of readPages(this.#load, this.#path, run, pagesFrom(run, this.#page.index))) {
        this.#readPage(page, position)
        position += page.entries.length
      }
    }
    this.#page = tail
  }

  /** How far the journal has been read, and which pages have unread signals. */
  describeRead(): Restart['read'] {
    const pages = new Set<number>()
    for (const signals of this.#signals.values()) for (const { page } of signals) pages.add(page)
    return { entries: this.#position, page: this.#page.index, signalPages: [...pages] }
  }

  /** The values of the unread signals of a name, the oldest first. */
  unreadValues(name: string): unknown[] {
    return this.#signals.get(name)?.map(({ value }) => value) ?? []
  }

  countUnread(): Run['unread'] {
    return new Map(this.#signals.entries().map(([name, { length }]) => [name, length]))
  }

  /** The name of the oldest unread signal with one of these names. */
  oldestSignal(names: readonly string[]): string | undefined {
    const numberOf = (name: string): number => this.#signals.get(name)![0]!.number
    return names.filter((name) => this.#signals.has(name)).toSorted((a, b) => numberOf(a) - numberOf(b))[0]
  }

  take(id: string): OperationEntry | undefined {
    const entry = this.operations.get(id)
    this.operations.delete(id)
    return entry
  }

  /** The children of a nursery, in the order of their ends. */
  childrenOf(nursery: string): ChildEntry[] {
    return this.#children.get(nursery) ?? []
  }

  takeChildren(nursery: string): ChildEntry[] {
    const children = this.childrenOf(nursery)
    this.#children.delete(nursery)
    return children
  }

  /** Skips to the start of a round. If that skips entries, the unread signals are loaded from the pages that the restart has kept. */
  async #enterRound(run: Run, { firstPage, firstEntry, signalPages }: NonNullable<Run['round']>): Promise<void> {
    if (this.#position < firstEntry) {
      this.#signals.clear()
      for await (const { index, entries } of readPages(this.#load, this.#path, run, signalPages))
        for (const entry of entries.map((one) => decode(one) as Entry))
          if (entry.type === 'signal') this.#add(entry, index)
    }
    this.order = undefined
    this.operations.clear()
    this.undone.clear()
    this.retries.length = 0
    this.#children.clear()
    this.#position = firstEntry
    this.#page = { index: firstPage, position: firstEntry }
  }

  /** Removes the oldest signals of a name, and returns the value of the first. */
  #takeSignals(name: string, count: number): unknown {
    const signals = this.#signals.get(name)!
    const [first] = signals.splice(0, count)
    if (signals.length === 0) this.#signals.delete(name)
    return first?.value
  }

  #recordUndone(id: string, signal: string | undefined): void {
    if (signal === undefined) this.undone.set(id, (this.undone.get(id) ?? 0) + 1)
    else this.#takeSignals(signal, 1)
  }

  #readPage({ index, entries }: Page, position: number): void {
    for (const entry of entries.slice(this.#position - position)) {
      this.#add(decodeWithoutClients(entry) as Entry, index)
      this.#position += 1
    }
  }

  #add(entry: Entry, page: number): void {
    switch (entry.type) {
      case 'args':
        this.args = entry.args
        return
      case 'restart':
        for (const [name, { length }] of this.#signals) this.#takeSignals(name, length - (entry.unread.get(name) ?? 0))
        return
      case 'signal':
        this.#signals.getOrInsert(entry.name, []).push({ value: entry.value, page, number: this.#signalsRead++ })
        return
      case 'child':
        this.#children.getOrInsert(entry.nursery, []).push(entry)
        return
      case 'undone':
        return this.#recordUndone(firstTryOf(entry.id), entry.signal)
      case 'retry':
        this.operations.delete(entry.id)
        return void this.retries.push({ entry, operationsBefore: this.operations.size })
      default:
        entry.position = this.#position
        entry.order = this.order
        if (entry.type === 'receive' && !('error' in entry))
          entry.value = this.#takeSignals(entry.signal ?? baseNameOf(entry.id), 1)
        if (ORDER_AFTER_MARK.has(entry.id)) this.order = ORDER_AFTER_MARK.get(entry.id)
        else this.operations.set(entry.id, withExtras(entry))
    }
  }
}

/** Gives the value or error of a decoded entry its getters back. Returns the entry. */
export function withExtras(entry: OperationEntry): OperationEntry {
  if (entry.extras !== undefined) restoreExtras(entry.extras, baseNameOf(entry.id), entry.value ?? entry.error)
  return entry
}
