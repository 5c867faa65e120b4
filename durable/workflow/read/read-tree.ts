// Reads a run's tree from the store. The children of all workflows are in the same store, so one replica can read them all.
import { truncate } from '../../../node/actor/safe-text.ts'
import { Cancelled, describeCauses, describeError } from '../../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../../node/errors/hidden-values.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { baseNameOf, childNameOf, joinId, numberOf, treePrefix } from '../../kind/run-names.ts'
import { hasEnded } from '../../kind/run-state.ts'
import { pathOf } from '../../store/format.ts'
import { showPlace } from '../format/call-site.ts'
import { type Entry, type OperationEntry, PageMissing, readEntries, type RetryEntry } from '../format/journal.ts'
import type { LocalCalls } from '../format/local-calls.ts'
import { isOpen, type Run } from '../format/run.ts'
import { placeOfFailure, showRun } from '../format/show-run.ts'
import { MAX_TREE_ROWS, RUN_ROW_ID, type TreeRow, unreadRowId } from '../format/tree-rows.ts'
import { valueText } from '../format/value-text.ts'

/** A tree shows the last operations of each run, and this many children of each nursery. @limit Internal, with SHOWN_CHILDREN */
const SHOWN_OPERATIONS = 200
const SHOWN_CHILDREN = 20
const MAX_TEXT_LENGTH = 2_000
const MAX_SHOWN_LENGTH = 500
export const NOT_SERVED = 'no actor serves its workflow: add that to the modules of one'
const NEEDS_LOGS = "reading its error needs the right 'logs'"

interface Child {
  readonly id: string
  readonly workflow: string
  end?: 'done' | 'failed' | 'cancelled'
}

/** What a journal says, without its values. */
interface History {
  readonly operations: (OperationEntry | RetryEntry)[]
  omitted: number
  /** The names that several operations have. */
  readonly repeated: Set<string>
  /** By nursery. */
  readonly children: Map<string, Map<string, Child>>
  readonly joins: Map<string, OperationEntry>
}

export type RunLoads = Pick<LocalCalls, 'load' | 'loadTimer'>

export interface TreeOptions {
  readonly calls: RunLoads
  readonly now: number
  readonly withErrors: boolean
  /** Whether to leave out the operations of children that are done. */
  readonly folds?: boolean
  readonly isServed: (workflow: string) => boolean
}

/** @throws StoreFailed */
export async function readTree(options: TreeOptions, workflow: string, key: string): Promise<TreeRow[]> {
  const reader = new TreeReader(options)
  await reader.addRun(0, key, workflow, key)
  if (reader.isFull)
    reader.rows.splice(MAX_TREE_ROWS - 1, Infinity, { depth: 1, type: 'omitted', name: 'the rest: show a child' })
  return reader.rows
}

class TreeReader {
  readonly rows: TreeRow[] = []
  readonly #options: TreeOptions

  constructor(options: TreeOptions) {
    this.#options = options
  }

  get isFull(): boolean {
    return this.rows.length >= MAX_TREE_ROWS
  }

  /** @param end how its parent has seen it end, which is all that is known after its `keepMs` */
  async addRun(depth: number, name: string, workflow: string, key: string, end?: Child['end']): Promise<void> {
    if (this.isFull) return
    currentScope().throwIfCancelled()
    const path = pathOf(workflow, key)
    const run = await this.#options.calls.load(path)
    const row = { depth, type: 'run', name, workflow, key } as const
    const error = end === undefined && !this.#options.isServed(workflow) ? NOT_SERVED : undefined
    if (run.status === 'new') return void this.rows.push({ ...row, status: end ?? 'new', error })
    const isFolded = this.#options.folds === true && depth > 0 && run.status === 'done' && run.entries > 1
    this.rows.push({
      ...row,
      ...this.#describeRun(run, isOpen(run) ? error : undefined),
      ...(depth === 0 && { traceId: run.trace?.split('-')[1] }),
      ...(isFolded && { isFolded }),
    })
    if (isFolded) return

    const history = await this.#readHistory(path, run)
    if (history.omitted > 0)
      this.rows.push({ depth: depth + 1, type: 'omitted', name: `${history.omitted} earlier operations` })
    for (const entry of history.operations) {
      if (entry.type === 'retry') this.rows.push(rowOfRetry(depth + 1, entry))
      else if (entry.type !== 'nursery' || 'error' in entry) this.rows.push(this.#rowOf(depth + 1, entry, history))
      else await this.#addNursery(depth + 1, entry, history, { run, prefix: treePrefix(workflow, key) })
    }
    this.rows.push(...this.#currentRows(depth + 1, run, history))
    for (const signal of run.unread.keys())
      this.rows.push({ depth: depth + 1, type: 'signal', name: signal, id: unreadRowId(signal), status: 'queued' })
  }

  async #addNursery(
    depth: number,
    entry: OperationEntry,
    history: History,
    { run, prefix }: { run: Run; prefix: string },
  ): Promise<void> {
    const children = [...(history.children.get(entry.id)?.values() ?? [])]
    const join = history.joins.get(joinId(entry.id))
    const endedAt = join === undefined ? this.#endOf(run) : join.at + join.ms
    this.rows.push({
      ...this.#rowOf(depth, entry, history),
      status: statusOfNursery(run, join),
      ms: endedAt - entry.at,
    })
    const rank = ({ end }: Child): number => (end === 'failed' ? 0 : end === undefined ? 1 : 2)
    const shown = new Set(children.toSorted((a, b) => rank(a) - rank(b)).slice(0, SHOWN_CHILDREN))
    for (const { id, workflow, end } of children.filter((child) => shown.has(child)))
      await this.addRun(depth + 1, childNameOf(id), workflow, prefix + id, end)
    const others = Map.groupBy(
      children.filter((child) => !shown.has(child)),
      ({ end }) => end ?? 'open',
    )
    const counts = Array.from(others, ([end, { length }]) => `${length} ${end}`)
    if (counts.length > 0)
      this.rows.push({ depth: depth + 1, type: 'omitted', name: `more children: ${counts.join(', ')}` })
  }

  /** @param note stands in for an error */
  #describeRun(run: Run, note: string | undefined): Partial<TreeRow> {
    const state = showRun(run)
    const at = state.startedAt!.getTime()
    const error =
      'error' in state
        ? this.#describeError(state.error, placeOfFailure(run))
        : state.problem && this.#text(state.problem)
    return {
      id: RUN_ROW_ID,
      status: run.status,
      at,
      ms: this.#endOf(run) - at,
      error: error ?? note,
      isCancelling: state.isCancelling,
      shown:
        'shown' in state ? valueText(state.shown, { maxLength: MAX_SHOWN_LENGTH, isOneLine: true }).text : undefined,
    }
  }

  /** When a run has ended, or the present time if it is open. */
  #endOf(run: Run): number {
    return hasEnded(run) ? run.endedAt : this.#options.now
  }

  #rowOf(depth: number, entry: OperationEntry, history: History): TreeRow {
    const { type, id, at, ms, attempt, place } = entry
    const row = { depth, type: type as TreeRow['type'], ...namesOf(id, history), at, ms, attempt }
    const hasValue = type === 'step' || type === 'receive'
    if (!('error' in entry)) return { ...row, ...(hasValue && { id }), status: 'done' }
    if (entry.error instanceof Cancelled) return { ...row, status: 'cancelled' }
    return { ...row, status: 'failed', error: this.#describeError(entry.error, place) }
  }

  /** The unfinished operation that the run's row names, if any. A wait for children shows as their nursery. */
  #currentRows(depth: number, run: Run, history: History): TreeRow[] {
    const { wait } = run
    const { now } = this.#options
    const error = wait?.failed && this.#text(wait.failed.error, wait.failed.place)
    if (run.status === 'running' && run.longStep !== undefined) {
      const { id, since, attempt } = run.longStep
      const row = {
        depth,
        type: 'step',
        ...namesOf(id, history),
        status: 'running',
        at: since,
        ms: now - since,
      } as const
      return [{ ...row, attempt: attempt > 1 ? attempt : undefined, error }]
    }
    if (wait === undefined || wait.type === 'start' || wait.type === 'next' || wait.type === 'join') return []
    const { type, id, since, until, failed } = wait
    const row = {
      depth,
      type,
      ...(wait.names === undefined ? namesOf(id, history) : { name: wait.names.join(' or ') }),
      status: 'waiting',
      at: since,
      ms: now - since,
    } as const
    return [{ ...row, until: until === Infinity ? undefined : until, attempt: failed?.attempt, error }]
  }

  async #readHistory(path: string, run: Run): Promise<History> {
    const history: History = { operations: [], omitted: 0, repeated: new Set(), children: new Map(), joins: new Map() }
    const current = (run.status === 'running' && run.longStep) || run.wait
    if (current !== undefined) countRepeat(history, current.id)
    try {
      for await (const entry of readEntries(this.#options.calls.loadTimer, path, run)) addEntry(history, entry)
    } catch (error) {
      if (!(error instanceof PageMissing)) throw error
      history.omitted = run.entries
    }
    return history
  }

  #describeError(error: unknown, place?: string): string {
    return this.#text(describeError(error) + describeCauses(error), place)
  }

  #text(text: string, place?: string): string {
    return this.#options.withErrors ? shorten(text) + showPlace(place) : NEEDS_LOGS
  }
}

/**
 * The row of a retry, in place of the failure that it has removed. The type is `omitted`, because the last release's command
 * would refuse a new type.
 */
function rowOfRetry(depth: number, { at, flags = '' }: RetryEntry): TreeRow {
  return { depth, type: 'omitted', name: `retried${flags}`, at }
}

function shorten(text: string): string {
  return truncate(withoutHiddenValues(text), MAX_TEXT_LENGTH).toWellFormed()
}

function namesOf(id: string, { repeated }: History): Pick<TreeRow, 'name' | 'occurrence'> {
  const name = baseNameOf(id)
  return repeated.has(name) ? { name, occurrence: numberOf(id) } : { name }
}

function countRepeat({ repeated }: History, id: string): void {
  if (numberOf(id) > 1) repeated.add(baseNameOf(id))
}

function addEntry(history: History, entry: Entry): void {
  const { operations, children, joins } = history
  switch (entry.type) {
    case 'args':
    case 'signal':
    case 'undone':
    case 'restart':
    case 'next':
    case 'cancel':
      return
    case 'join':
      return void joins.set(entry.id, entry)
    case 'start': {
      const { id, workflow } = entry
      if (workflow !== undefined) children.get(id.split('/')[0]!)?.set(childNameOf(id), { id, workflow })
      return
    }
    case 'child': {
      const child = children.get(entry.nursery)?.get(entry.child)
      if (child !== undefined) child.end = 'error' in entry ? 'failed' : 'value' in entry ? 'done' : 'cancelled'
      return
    }
    default:
      if (entry.type === 'nursery') children.set(entry.id, new Map())
      countRepeat(history, entry.id)
      operations.push(entry.type === 'retry' ? entry : { ...entry, value: undefined, extras: [] })
      if (operations.length <= SHOWN_OPERATIONS) return
      // A nursery that is still open stays, because its children may be what the run waits for.
      operations.splice(
        operations.findIndex(({ type, id }) => type !== 'nursery' || joins.has(joinId(id))),
        1,
      )
      history.omitted += 1
  }
}

function statusOfNursery(run: Run, join: OperationEntry | undefined): TreeRow['status'] {
  if (join === undefined) return isOpen(run) ? 'running' : 'cancelled'
  if (join.cancel !== undefined) return 'cancelled'
  return join.cause === undefined || join.cause === 'winner' ? 'done' : 'failed'
}
