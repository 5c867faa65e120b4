// The journal of an ended run while a retry edits it. Nothing is stored until `save`.
import { decode } from '../../../rpc/codec/codec.ts'
import { baseNameOf, childNameOf, joinId, startId } from '../../kind/run-names.ts'
import {
  type ChildEntry,
  encodeValue,
  type Entry,
  Journal,
  type OperationEntry,
  readRound,
  type RetryEntry,
} from '../format/journal.ts'
import type { RunRow } from '../row/run-row.ts'

/** What a plan reads of a run. It needs no transaction on that run's row. */
export interface RunView extends Pick<RunRow, 'kind' | 'definition' | 'host' | 'now' | 'path' | 'run'> {
  readonly self: { readonly key: string }
}

/** An entry of the journal, with the page that stores it. */
interface DraftEntry<Stored extends Entry = Entry> {
  readonly page: number
  entry: Stored
  /** Undefined once the entry is removed. */
  bytes: Uint8Array | undefined
}

export class Draft {
  /** Set if an entry was marked as retried or undone. */
  hasMarks = false
  /** Set if a kill may have interrupted a step, which then has no entry. */
  hasInterruptedStep = false
  /** The operations that will run again under their idempotency keys, by id. */
  readonly repeated = new Map<string, OperationEntry>()
  readonly #args: readonly unknown[] | undefined
  readonly #row: RunView
  readonly #items: DraftEntry[] = []
  /** By id, in the order of their ends. */
  readonly #operations = new Map<string, DraftEntry<OperationEntry>>()
  /** The ends of children, by the ids of their starts. */
  readonly #children = new Map<string, DraftEntry<ChildEntry>>()
  readonly #changedPages = new Set<number>()

  private constructor(row: RunView, args: readonly unknown[] | undefined) {
    this.#args = args
    this.#row = row
  }

  /** @param args replace the stored ones @throws PageMissing, StoreFailed */
  static async load(row: RunView, args: readonly unknown[] | undefined): Promise<Draft> {
    const draft = new Draft(row, args)
    for await (const { index, entries } of readRound(row.host.loadTimer, row.path, row.run))
      for (const bytes of entries) draft.#add({ page: index, entry: decode(bytes) as Entry, bytes })
    return draft
  }

  get operations(): OperationEntry[] {
    return Array.from(this.#operations.values(), ({ entry }) => entry)
  }

  /** By nursery, in the order of their ends. */
  get children(): Map<string, ChildEntry[]> {
    const entries = this.#children.values().map(({ entry }) => entry)
    return Map.groupBy(entries, ({ nursery }) => nursery)
  }

  get(id: string): OperationEntry | undefined {
    return this.#operations.get(id)?.entry
  }

  hasReport(start: string): boolean {
    return this.#children.has(start)
  }

  /** Whether the child of a start has returned a result. */
  hasResult(start: string): boolean {
    return 'value' in (this.#children.get(start)?.entry ?? {})
  }

  /** Removes an operation, which then runs again under the same idempotency key. A start takes its child's report along. */
  remove(id: string): void {
    if (this.#operations.has(id)) this.repeated.set(id, this.get(id)!)
    this.#write(this.#operations.get(id), undefined)
    this.#operations.delete(id)
    if (childNameOf(id) === '') return
    this.#write(this.#children.get(id), undefined)
    this.#children.delete(id)
  }

  /** Removes an operation so that it is done anew: a step or child gets new keys, and a receive takes another signal. */
  undo(entry: OperationEntry): void {
    const { type, id } = entry
    const item = this.#operations.get(id)
    this.remove(id)
    this.repeated.delete(id)
    if (type === 'nursery') this.remove(joinId(id))
    if (type === 'step' || type === 'start') this.#write(item, { type: 'undone', id })
    if (type === 'receive' && !('error' in entry))
      this.#write(item, { type: 'undone', id, signal: entry.signal ?? baseNameOf(id) })
  }

  markRetried(entry: OperationEntry): void {
    this.#write(this.#operations.get(entry.id), { ...entry, isRetried: true })
    this.repeated.set(entry.id, entry)
  }

  /** The ids of the steps that this retry has marked. */
  get marked(): string[] {
    return [...this.repeated.keys()].filter((id) => this.#operations.has(id))
  }

  /** Returns the journal that a driver would read now. @param failures also count as marked @throws PageMissing, StoreFailed */
  async read(failures: readonly OperationEntry[] = [], clock: Partial<RetryEntry> = {}): Promise<Journal> {
    const { run, host, path } = this.#row
    const { firstPage = 0, firstEntry = 0 } = run.round ?? {}
    const tail = bytesOf(this.#items)
    const journal = new Journal(host.loadTimer, path)
    await journal.catchUp({ ...run, pages: firstPage, entries: firstEntry + tail.length, tail })
    for (const { id } of failures) journal.operations.set(id, { ...journal.operations.get(id)!, isRetried: true })
    const steps = [...this.marked, ...failures.map(({ id }) => id)]
    journal.retries.push({
      entry: { type: 'retry', id: '', steps, ...clock },
      operationsBefore: journal.operations.size,
    })
    // The code may change its arguments.
    if (this.#args !== undefined) journal.args = decode(encodeValue(this.#args, 'the arguments')) as unknown[]
    return journal
  }

  /** Writes the pages that have changed. */
  save(row: RunRow): void {
    const { run, self } = row
    const oldArguments = this.#args && this.#items.find(({ entry }) => entry.type === 'args')
    this.#write(oldArguments, undefined)
    for (const [page, items] of Map.groupBy(this.#items, (item) => item.page)) {
      if (page === run.pages) run.tail = bytesOf(items)
      else if (this.#changedPages.has(page)) self.setPage(page, bytesOf(items))
    }
    const kept = bytesOf(this.#items)
    run.entries = (run.round?.firstEntry ?? 0) + kept.length
    run.bytes = kept.reduce((sum, { length }) => sum + length, 0)
    if (this.#args !== undefined) row.storeArguments(this.#args)
  }

  #add(item: DraftEntry): void {
    const { entry } = item
    this.#items.push(item)
    if (entry.type === 'child') this.#children.set(startId(entry.nursery, entry.child), item as DraftEntry<ChildEntry>)
    if ('ms' in entry) this.#operations.set(entry.id, item as DraftEntry<OperationEntry>)
    if (entry.type !== 'retry' || entry.id === '') return
    this.remove(entry.id)
    this.repeated.delete(entry.id)
    this.#write(item, undefined)
  }

  #write(item: DraftEntry | undefined, entry: Entry | undefined): void {
    if (item === undefined) return
    item.entry = entry ?? item.entry
    item.bytes = entry && encodeValue(entry, 'an entry of the journal')
    this.#changedPages.add(item.page)
    this.hasMarks ||= entry !== undefined
  }
}

function bytesOf(items: readonly DraftEntry[]): Uint8Array[] {
  return items.map(({ bytes }) => bytes).filter((bytes) => bytes !== undefined)
}
