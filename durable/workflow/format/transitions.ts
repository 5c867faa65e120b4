// All transitions between the statuses of a run. Its usual way is:
//
//   new ──▶ queued ──▶ running ──▶ done        Without limits or a pause, it skips `queued` while its replica has room.
//             ▲           │
//             └─ waiting ◀┘
import { hasEnded, type RunStatus } from '../../kind/run-state.ts'
import type { Phase, Run } from './run.ts'

const AFTER_END = {
  queued: 'it is retried, and has limits',
  running: 'it is retried',
  new: 'it expires, or begins again',
}

/** For each status, the statuses that can follow it, and when. A deleted run is `new` again. */
const TRANSITIONS: Readonly<Record<RunStatus, Partial<Record<RunStatus, string>>>> = {
  new: {
    queued: 'it starts, and has limits',
    running: 'it starts',
    waiting: 'it starts with options',
    failed: 'a send starts it, and its arguments are refused',
    cancelled: 'it starts after its cancel',
    new: 'nobody has started it, and its early messages are deleted',
  },
  queued: {
    queued: 'its request is revoked, or it gets another tenant',
    running: 'it gets a slot',
    waiting: 'it is replaced before it has begun',
    cancelled: 'it is killed, or cancelled before it has ever run',
  },
  running: {
    queued: 'it needs another slot or a token, or is paused',
    running: 'it gets another driver',
    waiting: 'an operation cannot end yet',
    stuck: 'no replica fits it, it has lost too many drivers in a row, or it keeps catching its cancel',
    done: 'its function returns',
    failed: 'its function throws',
    cancelled: 'its function throws its cancel or keeps restarting after one, or it is killed',
  },
  waiting: {
    queued: 'its wait is over or cancelled, and it has limits',
    running: 'its wait is over or cancelled',
    waiting: 'it is replaced during its delay',
    stuck: 'its code goes on beside the wait',
    failed: 'a send with options starts it, and its arguments are refused',
    cancelled: 'it is killed, or cancelled during its delay',
  },
  stuck: {
    queued: 'it is tried again, and has limits',
    running: 'it is tried again',
    cancelled: 'it is killed',
  },
  done: AFTER_END,
  failed: AFTER_END,
  cancelled: AFTER_END,
}

/** Refuses a transition that is not in the table. The error rolls the transaction back, so the row stays as it was. */
export function checkTransition(from: RunStatus, to: RunStatus): void {
  if (TRANSITIONS[from][to] === undefined)
    throw new Error(`a run that is ${from} cannot become ${to}: please report this as a bug in greenroom`)
}

/** Gives a run its next status, in place. @throws Error as {@link checkTransition} does */
export function moveTo(run: Run, next: Exclude<Phase, { status: 'new' }>): void {
  checkTransition(run.status, next.status)
  Object.assign(run, clearedFields(run, next.status), next)
}

/** The fields of the present status that must not outlast it. */
function clearedFields(run: Run, to: RunStatus): Readonly<Record<string, undefined>> {
  if (hasEnded(run)) return { outcome: undefined, endedAt: undefined }
  if (run.status === 'queued') return to === 'running' ? {} : { slot: undefined }
  if (run.status !== 'running') return {}
  return { slot: undefined, driver: undefined, longStep: undefined }
}
