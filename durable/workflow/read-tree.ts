// Reads a run's tree from the store. The children of all workflows are in the same store, so one replica can read them all.
import { inspect } from 'node:util'
import { Cancelled, describeCauses, describeError } from '../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { baseNameOf, childNameOf, joinId, treePrefix } from '../kind/run-names.ts'
import { hasEnded } from '../kind/run-state.ts'
import { pathOf } from '../store/format.ts'
import { type Entry, type OperationEntry, PageMissing, readEntries } from './journal.ts'
import type { LocalCalls } from './local-calls.ts'
import { isOpen, type Run } from './run.ts'
import { showRun } from './show-run.ts'
import { MAX_TREE_ROWS, type TreeRow } from './tree-rows.ts'

/** A tree shows the last operations of each run, and this many children of each nursery. @limit Internal, with SHOWN_CHILDREN */
const SHOWN_OPERATIONS = 200
const SHOWN_CHILDREN = 20
const MAX_TEXT_LENGTH = 2_000
const NOT_SERVED = 'no actor serves its workflow: add that to the modules of one'
const NEEDS_LOGS = "reading its error needs the right 'logs'"
const ONE_LINE = { breakLength: Infinity, compact: true, depth: 4, maxArrayLength: 20, maxStringLength: 200 }

interface Child {
  readonly id: string
  readonly workflow: string
  end?: 'done' | 'failed' | 'cancelled'
}

/** What a journal says, without its values. */
interface History {
  readonly operations: OperationEntry[]
  omitted: number
  /** By nursery. */
  readonly children: Map<string, Map<string, Child>>
  readonly joins: Map<string, OperationEntry>
}

export interface TreeOptions {
  readonly calls: LocalCalls
  readonly now: number
  readonly withErrors: boolean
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
    this.rows.push({ ...row, ...this.#describeRun(run), ...(depth === 0 && { traceId: run.trace?.split('-')[1] }) })

    const history = await this.#readHistory(path, run)
    if (history.omitted > 0)
      this.rows.push({ depth: depth + 1, type: 'omitted', name: `${history.omitted} earlier operations` })
    for (const entry of history.operations) {
      if (entry.type !== 'nursery' || 'error' in entry) this.rows.push(this.#rowOf(depth + 1, entry))
      else await this.#addNursery(depth + 1, entry, history, { run, prefix: treePrefix(workflow, key) })
    }
    this.rows.push(...this.#currentRows(depth + 1, run))
    for (const signal of run.unread.keys())
      this.rows.push({ depth: depth + 1, type: 'signal', name: signal, status: 'queued' })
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
    this.rows.push({ ...this.#rowOf(depth, entry), status: statusOfNursery(run, join), ms: endedAt - entry.at })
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

  #describeRun(run: Run): Partial<TreeRow> {
    const state = showRun(run)
    const at = state.startedAt!.getTime()
    const error = 'error' in state ? this.#describeError(state.error) : state.problem && this.#text(state.problem)
    return {
      status: run.status,
      at,
      ms: this.#endOf(run) - at,
      error,
      isCancelling: state.isCancelling,
      shown: 'shown' in state ? shorten(inspect(state.shown, ONE_LINE)) : undefined,
    }
  }

  /** When a run has ended, or the present time if it is open. */
  #endOf(run: Run): number {
    return hasEnded(run) ? run.endedAt : this.#options.now
  }

  #rowOf(depth: number, entry: OperationEntry): TreeRow {
    const { type, id, at, ms, attempt, place } = entry
    const row = { depth, type: type as TreeRow['type'], name: baseNameOf(id), at, ms, attempt }
    if (!('error' in entry)) return { ...row, status: 'done' }
    if (entry.error instanceof Cancelled) return { ...row, status: 'cancelled' }
    return { ...row, status: 'failed', error: this.#describeError(entry.error, place) }
  }

  /** The operation that has begun, if the row tells of one. A wait for children shows as their nursery. */
  #currentRows(depth: number, run: Run): TreeRow[] {
    const { wait } = run
    const { now } = this.#options
    const error = wait?.failed && this.#text(wait.failed.error)
    if (run.status === 'running' && run.longStep !== undefined) {
      const { id, since, attempt } = run.longStep
      const row = { depth, type: 'step', name: baseNameOf(id), status: 'running', at: since, ms: now - since } as const
      return [{ ...row, attempt: attempt > 1 ? attempt : undefined, error }]
    }
    if (wait === undefined || wait.type === 'start' || wait.type === 'next' || wait.type === 'join') return []
    const { type, id, since, until, failed } = wait
    const row = {
      depth,
      type,
      name: wait.names?.join(' or ') ?? baseNameOf(id),
      status: 'waiting',
      at: since,
      ms: now - since,
    } as const
    return [{ ...row, until: until === Infinity ? undefined : until, attempt: failed?.attempt, error }]
  }

  async #readHistory(path: string, run: Run): Promise<History> {
    const history: History = { operations: [], omitted: 0, children: new Map(), joins: new Map() }
    try {
      for await (const entry of readEntries(this.#options.calls.loadTimer, path, run)) addEntry(history, entry)
    } catch (error) {
      if (!(error instanceof PageMissing)) throw error
      history.omitted = run.entries
    }
    return history
  }

  #describeError(error: unknown, place?: string): string {
    return this.#text(describeError(error) + describeCauses(error) + (place === undefined ? '' : ` (${place})`))
  }

  #text(text: string): string {
    return this.#options.withErrors ? shorten(text) : NEEDS_LOGS
  }
}

function shorten(text: string): string {
  return withoutHiddenValues(text).slice(0, MAX_TEXT_LENGTH).toWellFormed()
}

function addEntry(history: History, entry: Entry): void {
  const { operations, children, joins } = history
  switch (entry.type) {
    case 'args':
    case 'signal':
    case 'retry':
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
      operations.push({ ...entry, value: undefined, extras: [] })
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
