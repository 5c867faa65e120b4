// What callers see of a run. Pages use it too, so this file imports no Node code.
import { evictOldest } from '../../node/async/bounded.ts'

export const FOLLOW = '$follow'

/**
 * - `new`: it has not been started, or was deleted.
 * - `queued`: it waits for its workflow's `limits`, for a replica with room, or for the end of a pause.
 * - `running`: a replica runs its function, or is about to.
 * - `waiting`: it waits for its start's `delayMs`, a time, a signal, its children or a step's next attempt.
 * - `stuck`: no replica has code that fits it, its code has made a mistake, or it keeps crashing its replica or catching its cancel.
 * - `done`: its function has returned.
 * - `failed`: its function has thrown, or its arguments were refused.
 * - `cancelled`: a cancel or a kill has ended it.
 */
export type RunStatus = 'new' | 'queued' | 'running' | 'waiting' | 'stuck' | 'done' | 'failed' | 'cancelled'

export type EndedStatus = 'done' | 'failed' | 'cancelled'

export const OPEN_STATUSES = ['queued', 'running', 'waiting', 'stuck'] as const
export const STARTED_STATUSES = ['queued', 'running', 'waiting', 'stuck', 'done', 'failed', 'cancelled'] as const

/** The state of a run. Fields that do not apply are left out. */
export interface RunState<Result = unknown> {
  readonly status: RunStatus
  readonly startedAt?: Date
  readonly endedAt?: Date
  /** The user whose page has started it or its topmost parent. */
  readonly user?: string
  /** The last value that it has given to `flow.show`. */
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly shown?: any
  /** The name of its last finished step. */
  readonly lastStep?: string
  /** The name of the step that has been running for longest, once that has taken about a second. */
  readonly runningStep?: string
  /**
   * What it is `waiting` for, by `type`:
   *
   * - `sleep`: the end of a `flow.sleep`.
   * - `signal`: a signal for `flow.receive`.
   * - `children`: the children of a nursery or a `flow.call`.
   * - `retry`: a step's next attempt. `error` says why the last one failed.
   * - `delay`: the end of its start's `delayMs`. `until` says when it may begin.
   */
  readonly waitingFor?: {
    readonly type: 'sleep' | 'signal' | 'children' | 'retry' | 'delay'
    readonly name: string
    /** All names, if it waits for one of several signals. */
    readonly names?: readonly string[]
    /** For `children`: how many of the nursery's have ended, and how many it has started. */
    readonly ended?: number
    readonly started?: number
    readonly until?: Date
    readonly error?: string
    /** Set if that error is not meant for pages. A user then gets its text only if `showError` allows it. */
    readonly isUnforeseen?: true
  }
  /** Set from a cancel until the end of its clean-up. */
  readonly isCancelling?: true
  /** Set if `replace` has asked for one more run after this one. */
  readonly hasSuccessor?: true
  /** Why it is `stuck`, with the cure. */
  readonly problem?: string
  /** Set when it is `done`. */
  readonly result?: Result
  /** What it has thrown, when it has `failed` or is `cancelled`. JSON shows an `Error` as `{}`, so send its `message`. */
  readonly error?: unknown
  /** Set if `error` is no `Error`. */
  readonly threwValue?: true
}

/** The fields by which runs can be found. An index serves `status` with `startedAt`. */
export interface RunFields {
  readonly status: RunStatus
  readonly startedAt: Date | null
  readonly user: string | null
}

/** A value that a step has emitted. */
export interface Emitted {
  /** The step's name. */
  readonly step: string
  /** The step's `id`. */
  readonly id: string
  readonly attempt: number
  /** From 0 in each attempt. It skips numbers if a follower is more than 100,000 values or 8 MiB behind. */
  readonly index: number
  readonly value: unknown
}

export function hasEnded<State extends Pick<RunState, 'status'>>(
  state: State,
): state is State & { status: EndedStatus } {
  const { status } = state
  return status === 'done' || status === 'failed' || status === 'cancelled'
}

/** Passes on the states of a watch, up to the run's last. */
export async function* untilEnded<State>(states: AsyncIterable<State>): AsyncGenerator<State, void> {
  for await (const state of states) {
    yield state
    // A user's view may be any value.
    if (hasEnded(Object(state) as RunState)) return
  }
}

/** The attempts that a follower remembers. A replica repeats only recent ones. */
const KNOWN_ATTEMPTS = 10_000

/** After a reconnect, a replica sends its last attempt's values from the start. This finds those that are new. */
export class EmittedFilter {
  /** The last index of each attempt. */
  readonly #last = new Map<string, number>()

  isNew({ id, attempt, index }: Emitted): boolean {
    const key = `${attempt} ${id}`
    if (index <= (this.#last.get(key) ?? -1)) return false
    this.#last.set(key, index)
    evictOldest(this.#last, KNOWN_ATTEMPTS)
    return true
  }
}
