// A run with its operations and descendants, as the rows of a tree. The dashboard's page uses this file, so it imports no Node code.
import type { RunStatus } from '../../kind/run-state.ts'

/** Rows in the tree of a run, also those that stand for omitted ones. @limit Internal */
export const MAX_TREE_ROWS = 2_000

export const ROW_TYPES = ['run', 'step', 'sleep', 'receive', 'signal', 'nursery', 'omitted'] as const

export interface TreeRow {
  /** 0 for the run that was asked for. A row belongs to the last one before it with a lower depth. */
  readonly depth: number
  readonly type: (typeof ROW_TYPES)[number]
  /** An operation's name, a child's name, or the key of the topmost run. For `omitted`, it says what was left out. A `signal` is one that the run has not received. */
  readonly name: string
  /** Names the row among those of its run, if it can have values. */
  readonly id?: string | undefined
  /** Numbers the operations of one name in a run, from 1. Unset if the name occurs once. */
  readonly occurrence?: number | undefined
  readonly status?: RunStatus | undefined
  /** When the run or operation began, in milliseconds since 1970, and how long it took or has taken so far. */
  readonly at?: number | undefined
  readonly ms?: number | undefined
  /** When its wait ends. */
  readonly until?: number | undefined
  /** The number of a step's last attempt, unless that is 1. */
  readonly attempt?: number | undefined
  /** Its error, or why a run is stuck. */
  readonly error?: string | undefined
  /** Set for a run. */
  readonly workflow?: string | undefined
  readonly key?: string | undefined
  readonly isCancelling?: boolean | undefined
  /** Set for a child that is done, and whose operations are left out. */
  readonly isFolded?: boolean | undefined
  /** The start of what the run shows, as text. */
  readonly shown?: string | undefined
  /** Set for the topmost run, if it has a trace. */
  readonly traceId?: string | undefined
}

/** A row's name as `runs retry --from` takes it, such as `charge` or `page#2`. */
export function nameOfRow({ name, occurrence }: TreeRow): string {
  return occurrence === undefined ? name : `${name}#${occurrence}`
}

/** For each row, the run to which it belongs. A run belongs to itself. */
export function runsOfRows(rows: readonly TreeRow[]): TreeRow[] {
  const byDepth: TreeRow[] = []
  return rows.map((row) => {
    const run = row.type === 'run' ? row : (byDepth[row.depth - 1] ?? rows[0]!)
    byDepth[row.depth] = run
    return run
  })
}

/** The id of a run's own row. That of an operation's row is the operation's id. */
export const RUN_ROW_ID = 'run'

/** The id of the row for the unread signals of a name. */
export function unreadRowId(name: string): string {
  return `#${name}`
}

/** `signals` is the list of those that are unread. */
export const VALUE_LABELS = ['arguments', 'result', 'signal', 'signals'] as const

/** A value of the row with this id, as text without secrets. */
export interface RunValue {
  readonly id: string
  readonly label: (typeof VALUE_LABELS)[number]
  readonly text: string
  readonly isCut: boolean
}

export const RUN_ACTS = ['retry', 'restart', 'kill'] as const
export type RunAct = (typeof RUN_ACTS)[number]
