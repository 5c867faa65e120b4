// The handler of each message in messages.ts.
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { Kind } from '../kind/kind.ts'
import { isQueueKey } from '../kind/run-names.ts'
import type { StartOrder } from '../kind/run-requests.ts'
import { willFire } from '../store/timer-status.ts'
import type { Transaction } from '../transaction/transaction.ts'
import { passDeadlines } from './format/deadlines.ts'
import { applyRequest, postponeTimer, timeOfRequest } from './inbox/apply-request.ts'
import type { MessageName, QueueMessages, RunMessages } from './format/messages.ts'
import { advance, requeue, showLongStep } from './row/operations.ts'
import { RunRow } from './row/run-row.ts'
import { isDelayed, isOpen } from './format/run.ts'
import type { RunHost, WorkflowRow } from './row/workflow-row.ts'
import * as migration from './queue/migrate-tenants.ts'
import * as queue from './row/queue-row.ts'
import * as slots from './row/slots.ts'
import * as recovery from './row/recovery.ts'
import * as requests from './row/requests.ts'
import * as starts from './row/starts.ts'

type Handlers<Row, Messages> = {
  readonly [Name in keyof Messages]: Messages[Name] extends (...args: infer Args) => infer Result
    ? (row: Row, ...args: Args) => Result
    : never
}

const OF_RUNS: Handlers<RunRow, RunMessages> = {
  start: starts.start,
  startWith: starts.startWith,
  signal: requests.signal,
  cancel: requests.cancel,
  $begin: starts.begin,
  $beginWith: asSend(starts.begin),
  $request: applyRequest,
  $succeed: starts.startSuccessor,
  $stop: asSend(requests.stop),
  $tell: requests.stopChildren,
  $childEnded: requests.childEnded,
  $retry: async (...args) => await (await import('./retry/retry.ts')).retry(...args),
  $retryChild: async (...args) => await (await import('./retry/retry.ts')).retryChild(...args),
  $advance: advance,
  $longStep: showLongStep,
  $check: recovery.check,
  $confirm: recovery.confirm,
  $takeOver: recovery.takeOver,
  $leave: recovery.leave,
  $misfit: recovery.onReplayMismatch,
  $timer: recovery.onTimer,
  $requeue: requeue,
  $take: slots.take,
  $revoke: slots.revoke,
  $migrateRun: migration.migrateRun,
  $slot: migration.dropSend,
}

const OF_QUEUES: Handlers<queue.QueueRow, QueueMessages> = {
  $claimWindow: queue.claimWindow,
  $storeWindow: queue.storeWindow,
  $pause: queue.pause,
  $resume: queue.resume,
  $release: queue.release,
  $migrateTenant: migration.migrateTenant,
  $timer: migration.expireTenant,
  $enqueue: migration.dropSend,
  $readHead: migration.dropSend,
}

/** A message as it arrives, from a caller or from the store. */
export interface Message {
  readonly name: MessageName
  readonly args: readonly unknown[]
}

/** Runs a message's handler on the row of a run or a queue, and then settles that row. */
export function applyMessage(kind: Kind, host: RunHost, self: Transaction, message: Message): unknown {
  if (isQueueKey(self.key)) return handle(new queue.QueueRow(kind, host, self), OF_QUEUES, message)
  const row = new RunRow(kind, host, self)
  const lookUp = message.name === '$timer' ? lookForRequests(row) : undefined
  if (lookUp === undefined) return applyToRun(row, message)
  return lookUp.then((hasRequests) => (hasRequests ? postponeTimer(row) : applyToRun(row, message)))
}

/** Whether the store has a request that must apply before a wait times out, or a delayed run begins. */
function lookForRequests({ run, host, path, now }: RunRow): Promise<boolean> | undefined {
  if (run.wait === undefined || now < run.wait.until) return undefined
  if (run.wait.type !== 'receive' && !isDelayed(run)) return undefined
  if (run.replacingSend === undefined || !isDelayed(run)) return host.hasRequests?.(path)
  return host.loadTimer({ path, name: run.replacingSend }).then((send) => send !== undefined && willFire(send))
}

/**
 * Wraps a handler, to record when a send has replaced or cancelled the run. An application's older request may still
 * arrive, if its transaction was open.
 */
function asSend<Args extends unknown[]>(handler: (row: RunRow, ...args: Args) => void): typeof handler {
  return (row, ...args) => {
    const before = row.run.decidedAt
    handler(row, ...args)
    if (row.run.decidedAt !== before) row.run.sentAt = row.run.decidedAt
  }
}

function applyToRun(row: RunRow, message: Message): unknown {
  const at = message.name === '$request' ? timeOfRequest(row, message.args[1] as StartOrder) : row.now
  if (isOpen(row.run)) passDeadlines(row.run, at)
  return handle(row, OF_RUNS, message)
}

function handle<Row extends WorkflowRow>(
  row: Row,
  handlers: Partial<Record<MessageName, (row: Row, ...args: never[]) => unknown>>,
  { name, args }: Message,
): unknown {
  const handler = handlers[name]
  if (handler === undefined) throw new InvalidArgument('this key is reserved for a queue: use another one')
  if (name === '$timer') row.forgetFiredTimer()
  const conclude = (result: unknown): unknown => {
    row.settle()
    return result
  }
  const returned = handler(row, ...(args as never[]))
  return returned instanceof Promise ? returned.then(conclude) : conclude(returned)
}
