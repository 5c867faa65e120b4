// The handlers of the built-ins for runs. The caller's rights have been checked.
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { requesterOf } from '../../nursery/runtime/requester.ts'
import type { PauseAct, QueueReport } from '../admin/builtins.ts'
import { kinds } from '../kind/kind.ts'
import type { Reply } from '../kind/protocol.ts'
import { pathOf } from '../store/format.ts'
import { StoreFailed } from '../store/store.ts'
import { storeRefusal } from '../transaction/batches.ts'
import { newId } from '../transaction/invocation.ts'
import { refOf } from '../workflow/format/local-calls.ts'
import { findBlockedSteps } from '../workflow/blocked-steps.ts'
import { readOldestWait } from '../workflow/queue/oldest-wait.ts'
import { readTree } from '../workflow/read/read-tree.ts'
import { readValues } from '../workflow/read/read-values.ts'
import { refusalIn, type RetryAnswer, type RetryFlags, showFlags } from '../workflow/format/retry-types.ts'
import { isOpen } from '../workflow/format/run.ts'
import type { Runs } from '../workflow/runs.ts'
import { type BlockedStep, selfWaits } from '../workflow/self-waits.ts'
import type { RunAct, RunValue, TreeRow } from '../workflow/format/tree-rows.ts'
import { recordAct, replicaOf } from './serve-work.ts'

interface RepairRequest {
  readonly act: RunAct
  readonly workflow: string
  readonly key: string
  /** The name that an observer gives itself. */
  readonly as: unknown
}

interface RetryCall extends Omit<RepairRequest, 'act'>, Omit<RetryFlags, 'from'> {
  readonly id: string
  readonly from: unknown
}

interface PauseRequest extends Pick<RepairRequest, 'workflow' | 'as'> {
  readonly act: PauseAct
  readonly tenant: unknown
  /** Makes the request idempotent. */
  readonly id: string
}

export async function serveTree(
  runtime: ActorRuntime,
  workflow: string,
  key: string,
  withErrors: boolean,
  folds: boolean,
): Promise<TreeRow[]> {
  const isServed = (name: string): boolean =>
    name === workflow || runtime.discovery.directory.members(groupOfKind(name)).length > 0
  const options = { calls: runsOf(runtime, workflow).calls, now: Math.floor(wallTime()), withErrors, folds, isServed }
  return await untilCancelled(currentScope(), readTree(options, workflow, key))
}

export async function serveValues(
  runtime: ActorRuntime,
  workflow: string,
  key: string,
  ids: readonly string[],
): Promise<RunValue[]> {
  return await untilCancelled(currentScope(), readValues(runsOf(runtime, workflow).calls, pathOf(workflow, key), ids))
}

/** Returns null, or why nothing was done. */
export async function repairRun(runtime: ActorRuntime, peer: string, request: RepairRequest): Promise<string | null> {
  const { act, workflow, key, as } = request
  const { calls } = runsOf(runtime, workflow)
  const ref = refOf(kinds.get(workflow)!, key)
  const run = await calls.load(ref.path)
  if (run.status === 'new') return 'it was never started, or has been deleted'
  if (act === 'kill' && !isOpen(run)) return 'it has ended'
  recordAct(runtime, peer, as, `${workflow}#$${act} ${JSON.stringify(key)}`)
  if (act === 'kill') {
    const by = requesterOf(runtime.discovery, peer, as).name
    await calls.callOnce(ref, '$stop', 'kill', { by, why: `the run ${JSON.stringify(key)} of ${workflow} was killed` })
    return null
  }
  const answer = await calls.callOnce(ref, '$retry', { id: newId(), isFromStart: act === 'restart' })
  return refusalIn(answer)
}

export async function serveRetry(runtime: ActorRuntime, peer: string, request: RetryCall): Promise<Reply<RetryAnswer>> {
  const { workflow, key, from, as, ...others } = request
  if (from !== null && typeof from !== 'string') throw new InvalidArgument("'from' is an operation's name, or null")
  const { calls } = runsOf(runtime, workflow)
  const ref = refOf(kinds.get(workflow)!, key)
  const refusal = replicaOf(runtime, workflow).refusalOf(ref.kind)
  if (refusal !== undefined) return refusal
  const retry = { ...others, from: from ?? undefined }
  if (retry.ignoreCleanUp === true && retry.restartChildren === true)
    return ['a child cannot both go on and begin again: give either --ignore-clean-up or --restart-children']
  if (retry.dryRun !== true)
    recordAct(runtime, peer, as, `${workflow}#$retry ${JSON.stringify(key)}${showFlags(retry)}`)
  try {
    return [await untilCancelled(currentScope(), calls.callOnce(ref, '$retry', retry))]
  } catch (error) {
    if (!(error instanceof StoreFailed)) throw error
    return storeRefusal(error)
  }
}

export async function servePause(runtime: ActorRuntime, peer: string, request: PauseRequest): Promise<Reply<null>> {
  const { act, workflow, tenant, as, id } = request
  if (tenant !== null && typeof tenant !== 'string') throw new InvalidArgument('a tenant is a string, or null for all')
  const kind = kinds.get(workflow)!
  const { pauses } = runsOf(runtime, workflow).queueOf(kind)
  const replica = replicaOf(runtime, workflow)
  const refusal = replica.refusalOf(kind)
  if (refusal !== undefined) return refusal
  recordAct(runtime, peer, as, `${workflow}#$${act}${tenant === null ? '' : ` ${JSON.stringify(tenant)}`}`)
  try {
    await untilCancelled(currentScope(), pauses[act](tenant ?? undefined, replica.receiptFor(`p${id}`)))
    return [null]
  } catch (error) {
    if (!(error instanceof StoreFailed)) throw error
    return storeRefusal(error)
  }
}

export async function serveQueue(runtime: ActorRuntime, workflow: string): Promise<QueueReport> {
  const runs = runsOf(runtime, workflow)
  const kind = kinds.get(workflow)!
  const { pauses } = runs.queueOf(kind)
  await untilCancelled(currentScope(), pauses.read())
  const { isAll, tenants } = pauses.stored!
  return { oldestQueuedMs: await readOldestWait(runs.finder, kind), isPaused: isAll, pausedTenants: tenants }
}

export async function serveTroubles(
  runtime: ActorRuntime,
  workflow: string,
): Promise<Record<'failed' | 'stuck', number>> {
  const { finder } = runsOf(runtime, workflow)
  const kind = kinds.get(workflow)!
  return { failed: await finder.count(kind, 'failed'), stuck: await finder.count(kind, 'stuck') }
}

export async function serveBlocked(runtime: ActorRuntime): Promise<BlockedStep[]> {
  const waits = [...(selfWaits.of(runtime) ?? [])]
  if (waits.length === 0) return []
  return await untilCancelled(currentScope(), findBlockedSteps(runsOf(runtime, waits[0]!.workflow), waits))
}

function runsOf(runtime: ActorRuntime, workflow: string): Runs {
  const replica = replicaOf(runtime, workflow)
  if (kinds.get(workflow)!.workflow !== undefined) return replica.runs
  throw new InvalidArgument(`'${workflow}' is a kind of entity, and not a workflow: use 'greenroom entities'`)
}
