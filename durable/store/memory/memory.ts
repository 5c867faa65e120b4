import { randomUUID } from 'node:crypto'
import {
  type BulkStore,
  type DumpEntry,
  existsAlready,
  PURGE_SLICE,
  splitPath,
  STORE_PAGE,
  STORE_PAGE_BYTES,
  TIMER_PREFIX,
} from '../format.ts'
import { compareRows, firstPage, type FoundRow, isSelected, type Selection } from '../match-rows.ts'
import type { StoredFields, StoreFilter } from '../store-queries.ts'
import { type StoredReceipt, type StoredRow, type StoredTimer, StoreFailed, type StoreWrite } from '../store.ts'
import { compareText, isInRange } from '../text-order.ts'
import { isWork } from '../timer-status.ts'
import { maySwap } from '../timer-swap.ts'

class Data {
  readonly id = `memory-${randomUUID()}`
  readonly rows = new Map<string, StoredRow>()
  readonly fields = new Map<string, StoredFields>()
  /** By path, then by name. */
  readonly timers = new Map<string, Map<string, StoredTimer>>()
  readonly receipts = new Map<string, StoredReceipt & { readonly path: string }>()
  /** The paths of the rows in order, until one is added or deleted. */
  sorted: string[] | undefined
  purged = 0
  handles = 0
  rowChanges = 0

  /** Copies the bytes, which may be a view of memory that its owner uses again. */
  put(entry: DumpEntry): void {
    const { path } = entry
    if (entry.type === 'entity') {
      this.rowChanges += 1
      if (!this.rows.has(path)) this.sorted = undefined
      this.fields.delete(path)
      this.rows.set(path, { path, rev: entry.rev, version: entry.version, state: new Uint8Array(entry.state) })
    } else if (entry.type === 'timer') {
      const { name, id, due, attempts, error } = entry
      const timer = { path, name, id, due, attempts, error, body: new Uint8Array(entry.body) }
      this.timers.getOrInsertComputed(path, () => new Map()).set(name, timer)
    } else if (!this.receipts.has(keyOf(path, entry.id))) {
      const { id, expires } = entry
      this.receipts.set(keyOf(path, id), { path, id, expires, result: new Uint8Array(entry.result) })
    }
  }

  apply(write: StoreWrite): boolean {
    const { path, base, rev, version, state, receipts, clearsTimers, deleteTimers, setTimers, fired } = write
    if (fired !== undefined && this.timers.get(path)?.get(fired.name)?.id !== fired.id) return false
    if ((this.rows.get(path)?.rev ?? 0) !== base) return false
    if (receipts.some(({ id, expires }) => expires <= this.purged || this.receipts.has(keyOf(path, id)))) return false
    if (rev === 0 && this.rows.delete(path)) {
      this.rowChanges += 1
      this.sorted = undefined
      this.fields.delete(path)
    } else if (rev !== base) {
      this.put({ type: 'entity', path, rev, version, state: state! })
      if (write.fields !== undefined) this.fields.set(path, write.fields)
    }
    for (const receipt of receipts) this.put({ ...receipt, type: 'receipt', path })
    const own = this.timers.get(path)
    for (const name of deleteTimers) own?.delete(name)
    if (clearsTimers) for (const name of own?.keys() ?? []) if (name.startsWith(TIMER_PREFIX)) own!.delete(name)
    if (own?.size === 0) this.timers.delete(path)
    for (const timer of setTimers) this.put({ ...timer, type: 'timer' })
    return true
  }

  paths(): string[] {
    this.sorted ??= [...this.rows.keys()].toSorted(compareText)
    return this.sorted
  }

  /** Reads all rows, because this store has no indexes. */
  select(filter: StoreFilter & Selection): { rows: FoundRow[]; stale: string[] } {
    const rows: FoundRow[] = []
    const stale: string[] = []
    for (const [path, row] of this.rows) {
      if (!path.startsWith(`${filter.kind}/`)) continue
      const { version = 0, values = {} } = filter.version === 0 ? {} : (this.fields.get(path) ?? {})
      const isCurrent = filter.acceptsAnyVersion === true ? version !== 0 : version === filter.version
      if (!isCurrent) stale.push(path)
      else if (isSelected(filter, { path, values })) rows.push({ ...row, values })
    }
    return { rows, stale: stale.slice(0, STORE_PAGE) }
  }

  allTimers(): StoredTimer[] {
    return [...this.timers.values()].flatMap((own) => [...own.values()])
  }
}

const stores = new Map<string, Data>()

/** Opens a store in this thread's memory. Handles of one name share their data, which is freed with the last one. */
export function openMemory(name: string, create: boolean = true): BulkStore {
  if (!create && !stores.has(name))
    throw new StoreFailed('the store memory: exists only inside its program: use sqlite:PATH or postgres://')
  let shared: Data | undefined = stores.getOrInsertComputed(name, () => new Data())
  shared.handles++
  const data = (): Data => {
    if (shared === undefined) throw new StoreFailed('the store memory: is closed')
    return shared
  }
  const firstTimers = (kinds: readonly string[], isWanted: (timer: StoredTimer) => boolean) =>
    data()
      .allTimers()
      .filter((timer) => isWanted(timer) && kinds.includes(splitPath(timer.path).kind))
      .toSorted(compareTimers)
      .slice(0, STORE_PAGE)
      .map(({ body: _body, ...entry }) => entry)
  return {
    id: shared.id,
    location: 'memory:',
    load: async (wanted) =>
      wanted.map(({ path, id, timer, knownRev, skipsState }) => {
        const { rows, receipts, timers, purged } = data()
        const { rev = 0, version = 0, state } = rows.get(path) ?? {}
        return {
          rev,
          version,
          state: rev === knownRev || skipsState === true ? undefined : state,
          receipt: id === undefined ? undefined : receipts.get(keyOf(path, id))?.result,
          timer: timer === undefined ? undefined : timers.get(path)?.get(timer),
          purged,
        }
      }),
    commit: async (writes) => writes.filter((write) => data().apply(write)).map(({ path }) => path),
    changeStamp: async () => String(data().rowChanges),
    due: async (kinds, until, after) =>
      firstTimers(kinds, (timer) => timer.due <= until && (after === undefined || compareTimers(timer, after) > 0)),
    failing: async (kinds) => firstTimers(kinds, ({ attempts }) => attempts > 0),
    async postpone({ path, name: timerName, id, due, attempts, error }) {
      const timer = data().timers.get(path)?.get(timerName)
      if (timer?.id === id) data().put({ ...timer, type: 'timer', due, attempts, error })
    },
    async swapTimers(swaps) {
      const swapped: string[] = []
      for (const swap of swaps) {
        const { from, to } = swap
        const stored = data().timers.get(from.path)?.get(from.name)
        if (!maySwap(swap, stored)) continue
        data().put({ ...to, type: 'timer', body: stored!.body })
        swapped.push(from.id)
      }
      return swapped
    },
    async list(prefix, after = '') {
      const page: StoredRow[] = []
      const paths = data().paths()
      let [at, bytes] = [0, 0]
      for (let end = paths.length; at < end;) {
        const middle = (at + end) >>> 1
        if (compareText(paths[middle]!, prefix) < 0 || compareText(paths[middle]!, after) <= 0) at = middle + 1
        else end = middle
      }
      while (paths[at]?.startsWith(prefix) && page.length < STORE_PAGE && bytes <= STORE_PAGE_BYTES) {
        page.push(data().rows.get(paths[at++]!)!)
        bytes += page.at(-1)!.state.length
      }
      return page
    },
    async purge(before) {
      const expired = [...data().receipts.values()].filter(({ expires }) => expires <= before)
      const oldest = expired.toSorted((a, b) => a.expires - b.expires).slice(0, PURGE_SLICE)
      for (const { path, id } of oldest) data().receipts.delete(keyOf(path, id))
      data().purged = Math.max(data().purged, oldest.at(-1)?.expires ?? 0)
      return oldest.length
    },
    supportsNot: true,
    supportsAnyLimit: true,
    async queryByFields(query) {
      const { rows, stale } = data().select(query)
      const sorted = rows.toSorted((a, b) => compareRows(query.order, a, b))
      return { rows: firstPage(sorted, query.limit), stale }
    },
    async countByFields(filter) {
      const { rows, stale } = data().select(filter)
      return { count: rows.length, stale }
    },
    async setFields(rows) {
      for (const { path, rev, fields } of rows) if (data().rows.get(path)?.rev === rev) data().fields.set(path, fields)
    },
    staleKinds: async (versions) => [...versions.keys()],
    indexFields: async () => void data(),
    async eraseTimers(paths) {
      const { timers } = data()
      const found = data()
        .allTimers()
        .filter(({ path }) => isInRange(path, paths))
        .slice(0, STORE_PAGE)
      for (const { path, name: timerName } of found) {
        timers.get(path)!.delete(timerName)
        if (timers.get(path)!.size === 0) timers.delete(path)
      }
      return found.map(({ body: _body, ...entry }) => entry)
    },
    async eraseResults(paths, erased) {
      const { receipts } = data()
      const found = [...receipts].filter(
        ([, { path, result }]) => isInRange(path, paths) && result.length > 0 && Buffer.compare(result, erased) !== 0,
      )
      for (const [key, receipt] of found) receipts.set(key, { ...receipt, result: new Uint8Array(erased) })
      return { count: found.length }
    },
    async kinds() {
      const rows = Map.groupBy(data().rows.keys(), (path) => splitPath(path).kind)
      const timers = Map.groupBy(data().allTimers().filter(isWork), ({ path }) => splitPath(path).kind)
      return [...new Set([...rows.keys(), ...timers.keys()])].toSorted().map((kind) => ({
        kind,
        entities: rows.get(kind)?.length ?? 0,
        timers: timers.get(kind)?.length ?? 0,
        failing: timers.get(kind)?.filter(({ attempts }) => attempts > 0).length ?? 0,
      }))
    },
    timersOf: async (path) =>
      [...(data().timers.get(path)?.values() ?? [])].toSorted(compareTimers).slice(0, STORE_PAGE),
    async *dump() {
      const all = data()
      const entries: DumpEntry[] = [
        ...all.paths().map((path) => ({ type: 'entity' as const, ...all.rows.get(path)! })),
        ...all.allTimers().map((timer) => ({ type: 'timer' as const, ...timer })),
        ...[...all.receipts.values()].map((receipt) => ({ type: 'receipt' as const, ...receipt })),
      ]
      for (let at = 0; at < entries.length; at += STORE_PAGE) yield entries.slice(at, at + STORE_PAGE)
    },
    async restore(pages) {
      const entries = (await Array.fromAsync(pages)).flat()
      const seen = new Set<string>()
      for (const entry of entries) {
        if (entry.type === 'receipt') continue
        const key = entry.type === 'timer' ? keyOf(entry.path, entry.name) : entry.path
        const exists = entry.type === 'timer' ? data().timers.get(entry.path)?.has(entry.name) : data().rows.has(key)
        if (exists === true || seen.has(key)) throw existsAlready(entry, 'memory:')
        seen.add(key)
      }
      for (const entry of entries) data().put(entry)
    },
    async [Symbol.asyncDispose]() {
      if (shared === undefined) return
      shared.handles -= 1
      if (shared.handles === 0) stores.delete(name)
      shared = undefined
    },
  }
}

function keyOf(path: string, name: string): string {
  return `${path}\0${name}`
}

function compareTimers(a: Pick<StoredTimer, 'due' | 'id'>, b: Pick<StoredTimer, 'due' | 'id'>): number {
  return a.due - b.due || compareText(a.id, b.id)
}
