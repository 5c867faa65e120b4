// A caller's side of retrying one run, and of retrying or cancelling many.
import { areaLog } from '../../node/actor/log.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Member } from '../../patterns/service/member.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import { streamRetry } from '../admin/builtins.ts'
import { type BulkAct, changeRuns, filterFor } from '../admin/change-runs.ts'
import { COUNT_OPTIONS } from '../kind/address.ts'
import { checkFilter } from '../kind/check-filter.ts'
import type { BulkOptions, BulkReport, RunRetryOptions } from '../kind/retry-options.ts'
import type { Workflow, WorkflowRun } from '../kind/workflow-types.ts'
import { newId } from '../transaction/invocation.ts'
import type { RetryAnswer } from '../workflow/format/retry-types.ts'
import { loadClient } from './handle.ts'
import { streamFromReplicas } from './replica-stream.ts'

type Options = BulkOptions & RunRetryOptions

const RETRY_OPTIONS: OptionTypes<RunRetryOptions> = {
  from: option.string(),
  ignoreCleanUp: option.boolean,
  restartChildren: option.boolean,
}
const BULK_OPTIONS: OptionTypes<BulkOptions> = { ...COUNT_OPTIONS, onProgress: option.callback, signal: option.signal }

export async function retryRun(run: WorkflowRun, options: RunRetryOptions): Promise<boolean> {
  const answer = await askRetry(run, readOptions('run.retry', options, RETRY_OPTIONS))
  if (typeof answer === 'string') throw new GreenroomError('RETRY_REFUSED', describeRefusal(run, answer))
  if (typeof answer === 'object') logWarning(run, `it ${answer.warning}`)
  return answer !== false
}

export async function changeMany(act: BulkAct, workflow: Workflow, given: Options = {}): Promise<BulkReport> {
  const { where, prefix, signal, onProgress = () => {}, ...options } = readBulkOptions(act, given)
  const filter = filterFor(act, { where, prefix })
  const change = async (key: string): Promise<RetryAnswer> =>
    await (act === 'retry' ? askRetry(workflow.get(key), options) : workflow.get(key).cancel())
  const limits = { ...NO_OPTIONS, signals: signal === undefined ? [] : [signal] }
  const scope = new CallScope(currentScope(), new CancelScope(), limits, `changing runs with ${act}()`)
  try {
    const total = await scope.run(() => workflow.count(filter))
    const report = await scope.run(() =>
      changeRuns({ filter, total, list: (query) => workflow.list(query), change, onProgress }),
    )
    warnOfRefusals(workflow, report)
    for (const { key, reason } of report.warnings ?? []) logWarning(workflow.get(key), reason)
    return report
  } catch (error) {
    throw scope.explain(error)
  } finally {
    scope.close()
  }
}

/** Checks the options. A mistake, such as an unset variable, must not select all runs. */
function readBulkOptions(act: BulkAct, given: Options): Options {
  const types = act === 'retry' ? { ...BULK_OPTIONS, ...RETRY_OPTIONS } : BULK_OPTIONS
  const options = readOptions(`workflow.${act}`, given, types as OptionTypes<Options>)
  checkFilter(act, given)
  if ('where' in given && given.where === undefined)
    throw new InvalidArgument(
      `'where' of ${act} is undefined, which would select more runs: leave it out if you mean that`,
    )
  if (given.prefix === '')
    throw new InvalidArgument(
      `the prefix of ${act} is empty, which would select every key: leave it out if you mean that`,
    )
  if (options.prefix !== undefined || Object.keys(options.where ?? {}).length > 0) return options
  const status = act === 'retry' ? 'failed' : 'queued'
  throw new InvalidArgument(
    `${act} needs a filter, as in { where: { status: '${status}' } }: for one run, use get(key).${act}()`,
  )
}

async function askRetry({ workflow, key }: WorkflowRun, options: RunRetryOptions): Promise<RetryAnswer> {
  const functionId = `${workflow}#$retry`
  const id = newId()
  const open = (portal: Member['portal']): AsyncIterable<unknown> => streamRetry(portal, { workflow, key, id }, options)
  const replicas = (await loadClient()).directory.replicasOf(workflow)
  const scope = new CallScope(currentScope(), new CancelScope(), NO_OPTIONS, `calling ${functionId}`)
  const answers = streamFromReplicas(replicas, { functionId, key, open }, scope)
  try {
    return (await answers.next()).value as RetryAnswer
  } finally {
    await answers.return(undefined as never)
    scope.close()
  }
}

/** Logs the first refusal, because the caller might ignore the report. */
function warnOfRefusals(workflow: Workflow, { refused, total, refusals: [first] }: BulkReport): void {
  if (first !== undefined)
    areaLog('store').warn(
      `${refused} of ${total} runs were left as they are: ${describeRefusal(workflow.get(first.key), first.reason)}`,
    )
}

function logWarning({ workflow, key }: WorkflowRun, reason: string): void {
  areaLog('store').warn(`the run ${JSON.stringify(key)} of ${workflow} is retried, and ${reason}`)
}

function describeRefusal({ workflow, key }: WorkflowRun, reason: string): string {
  return `the run ${JSON.stringify(key)} of ${workflow} cannot be retried, because ${reason}`
}
