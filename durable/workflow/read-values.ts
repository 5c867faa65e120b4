// Reads the arguments, results and signals of one run. Its journal also has its children's results. Those are left out,
// because each workflow has rights of its own.
import { decode } from '../../rpc/codec/codec.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { baseNameOf } from '../kind/run-names.ts'
import { fromBytes } from '../store/format.ts'
import { unpackCall } from '../store/stored-call.ts'
import { pageName } from '../store/timer-names.ts'
import { type Entry, type LoadTimer, PageMissing, readArguments, readEntries, withExtras } from './journal.ts'
import type { RunLoads } from './read-tree.ts'
import type { Run } from './run.ts'
import { showRun } from './show-run.ts'
import { withGetterValues } from './step-result.ts'
import { RUN_ROW_ID, type RunValue, unreadRowId } from './tree-rows.ts'
import { valueText } from './value-text.ts'

/** The characters that `runs show --values` shows of one value, and of all rows of one run. The rest is cut. @limit Workflows, with MAX_SHOWN_VALUES */
const MAX_SHOWN_VALUE = 10_000
const MAX_SHOWN_VALUES = 500_000

/** Returns the values of the rows with these ids. @throws PageMissing, StoreFailed */
export async function readValues(loads: RunLoads, path: string, ids: readonly string[]): Promise<RunValue[]> {
  const run = await loads.load(path)
  const values = new Values(ids)
  if (ids.includes(RUN_ROW_ID)) {
    values.add(RUN_ROW_ID, 'arguments', await readArguments(loads.loadTimer, path, run))
    values.add(RUN_ROW_ID, 'result', showRun(run).result)
  }
  if (ids.every((id) => id === RUN_ROW_ID)) return values.list()
  for await (const entry of readKeptSignals(loads.loadTimer, path, run)) values.addEntry(entry)
  for await (const entry of readEntries(loads.loadTimer, path, run)) {
    await currentScope().checkpoint()
    values.addEntry(entry)
  }
  values.addUnreadSignals()
  return values.list()
}

/** The values of a run whose start no replica has taken yet. */
export function valuesOfStart(args: readonly unknown[]): RunValue[] {
  return [{ id: RUN_ROW_ID, label: 'arguments', ...valueText(args, { maxLength: MAX_SHOWN_VALUE }) }]
}

/** Collects the wanted values as text, so that a long journal is never in memory. */
class Values {
  readonly #ids: ReadonlySet<string>
  readonly #maxLength: number
  readonly #values: RunValue[] = []
  /** By name, the signals that no receive has taken so far. */
  readonly #unread = new Map<string, unknown[]>()

  constructor(ids: readonly string[]) {
    this.#ids = new Set(ids)
    this.#maxLength = Math.min(MAX_SHOWN_VALUE, Math.floor(MAX_SHOWN_VALUES / (ids.length + 1)))
  }

  list(): RunValue[] {
    return this.#values
  }

  add(id: string, label: RunValue['label'], value: unknown, name?: string): void {
    if (value !== undefined && this.#ids.has(id))
      this.#values.push({ id, label, ...valueText(value, { maxLength: this.#maxLength, name }) })
  }

  addEntry(entry: Entry): void {
    if (entry.type === 'signal') this.#unreadOf(entry.name).push(entry.value)
    else if (entry.type === 'restart') {
      for (const [name, signals] of this.#unread) signals.splice(0, signals.length - (entry.unread.get(name) ?? 0))
    } else if (entry.type === 'receive' && !('error' in entry)) {
      const name = entry.signal ?? baseNameOf(entry.id)
      this.add(entry.id, 'signal', this.#unreadOf(name).shift(), name)
    } else if (entry.type === 'step' && this.#ids.has(entry.id))
      this.add(entry.id, 'result', withGetterValues(withExtras(entry).value), baseNameOf(entry.id))
  }

  addUnreadSignals(): void {
    for (const [name, signals] of this.#unread) this.add(unreadRowId(name), 'signals', signals, name)
  }

  #unreadOf(name: string): unknown[] {
    if (!this.#unread.has(name)) this.#unread.set(name, [])
    return this.#unread.get(name)!
  }
}

/** Yields the signals in the pages that a restart has kept. */
async function* readKeptSignals(load: LoadTimer, path: string, run: Run): AsyncGenerator<Entry> {
  for (const index of run.round?.signalPages ?? []) {
    const page = await load({ path, name: pageName(index) })
    if (page === undefined) throw new PageMissing(`page ${index} of its journal is not in the store`)
    const entries = unpackCall(fromBytes(page.body)).args.map((entry) => decode(entry as Uint8Array) as Entry)
    yield* entries.filter(({ type }) => type === 'signal')
  }
}
