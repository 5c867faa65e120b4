import type { TimerNotice } from '../kind/builtins.ts'
import { type Kind, kinds, type Limit, type Retry } from '../kind/kind.ts'
import { fromBytes, splitPath } from '../store/format.ts'
import type { StoredTimer, TimerEntry } from '../store/store.ts'
import { tryUnpackCall } from '../store/stored-call.ts'
import { sourceOf } from '../store/timer-names.ts'
import { readTimer } from '../store/timer-status.ts'

/** A larger body is read again when its timer runs. @limit Internal */
export const MAX_KEPT_BODY_BYTES = 512
/** No kind has such a function, so a timer with a damaged body is reported as failing. */
const DAMAGED = '$damaged'

/** A timer or send as a notice, a scan or a commit shows it. Only a commit has all fields. */
export type FoundTimer = TimerNotice & Partial<StoredTimer>

/** A timer or send that this replica will run. */
export interface Work {
  /** The timer as it was read. The store may have changed since. */
  readonly timer: TimerEntry
  readonly kind: string
  readonly key: string
  readonly functionName: string
  /** The version of the stored arguments. */
  readonly version: number
  /** The packed call, or undefined if it is too large to keep in memory. */
  readonly body: string | undefined
  readonly bodyBytes: number
  /** Whether the timer is known only from a peer's notice. Its claim must then compare the body too. */
  readonly isUnverified?: boolean
  /** The peer ids of the replicas that were passed over, because they cannot run the timer. Notices send it under this name. */
  readonly passed: readonly string[]
}

export function workOf({ path, name, id, due, attempts, error, body }: StoredTimer, passed: readonly string[]): Work {
  const packed = fromBytes(body)
  const call = tryUnpackCall(packed)
  return {
    timer: { path, name, id, due, attempts, error },
    ...splitPath(path),
    functionName: call?.name ?? DAMAGED,
    version: call?.version ?? 0,
    body: packed.length <= MAX_KEPT_BODY_BYTES ? packed : undefined,
    bodyBytes: packed.length,
    passed,
  }
}

/** Whether it is a send that has never begun. */
export function isNewSend({ timer }: Work): boolean {
  const { type, lastError } = readTimer(timer)
  return sourceOf(timer).type !== 'timer' && type === 'due' && timer.attempts === 0 && lastError === ''
}

/**
 * Whether an attempt must claim its timer. The first attempt of a workflow's timer need not: its function is the
 * library's own and only changes the row, so the commit's checks of the revision and the timer are enough.
 */
export function needsClaim(work: Work): boolean {
  const { timer } = work
  if (kindOf(work).workflow === undefined || sourceOf(timer).type !== 'timer') return true
  return work.isUnverified === true || timer.attempts > 0 || readTimer(timer).type !== 'due'
}

export function kindOf({ kind }: Work): Kind {
  return kinds.get(kind)!
}

export function retryOf(work: Work): Retry {
  return kindOf(work).retryOf(work.functionName)
}

export function limitOf(work: Work): Limit | undefined {
  return kindOf(work).limitOf(work.functionName)
}
