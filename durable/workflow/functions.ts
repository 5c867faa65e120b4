// Runs the functions of a workflow's kind.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isQueueKey } from '../kind/run-names.ts'
import type { FunctionName } from './messages.ts'
import { advance, showLongStep } from './operations.ts'
import * as queue from './queue.ts'
import * as recovery from './recovery.ts'
import * as requests from './requests.ts'
import type { RunRow } from './run-row.ts'

type Functions = Partial<Record<FunctionName, (row: RunRow, ...args: never[]) => unknown>>

const OF_RUNS: Functions = {
  start: requests.start,
  signal: requests.signal,
  cancel: requests.cancel,
  $begin: requests.begin,
  $stop: requests.stop,
  $tell: requests.tell,
  $childEnded: requests.childEnded,
  $retry: requests.retry,
  $advance: advance,
  $longStep: showLongStep,
  $check: recovery.check,
  $leave: recovery.leave,
  $misfit: recovery.misfit,
  $timer: recovery.onTimer,
  $slot: queue.takeSlot,
}

const OF_QUEUES: Functions = {
  $enqueue: queue.enqueue,
  $release: queue.release,
  $readHead: queue.readHead,
  $timer: queue.onTimer,
}

export function applyFunction(row: RunRow, name: FunctionName, args: readonly unknown[]): unknown {
  const isQueue = isQueueKey(row.self.key)
  const fn = (isQueue ? OF_QUEUES : OF_RUNS)[name]
  if (fn === undefined) throw new InvalidArgument('this key is reserved for a queue: use another one')
  // The timer that has fired is gone, even if the next is due at the same time.
  if (name === '$timer') row.run.timerAt = Infinity
  const settle = (value: unknown): unknown => {
    if (isQueue) queue.settle(row)
    else settleRun(row)
    return value
  }
  const returned = fn(row, ...(args as never[]))
  return returned instanceof Promise ? returned.then(settle) : settle(returned)
}

function settleRun(row: RunRow): void {
  const { run, self } = row
  const isEmpty = run.status === 'new' && run.entries === 0 && run.cancel === undefined
  // A send to a deleted run has made a row, which nothing else would remove.
  if (isEmpty) self.delete()
  else row.settle()
}
