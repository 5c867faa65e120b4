// The dashboard's requests about runs. Replicas check the rights. Their text is escaped here.
import type { IncomingMessage } from 'node:http'
import { readKey } from '../../kit/input/read-key.ts'
import type { MeshView } from '../../kit/mesh/mesh-view.ts'
import { visible } from '../../kit/output/text.ts'
import { HttpError } from '../../kit/routes/guard.ts'
import { readBody } from '../../kit/routes/read-request.ts'
import type { DashboardRoute } from '../../kit/views/feature-view.ts'
import { mapConcurrently } from '../../../node/async/map-concurrently.ts'
import * as option from '../../../node/input/option-types.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { isQueueKey } from '../../../durable/kind/run-names.ts'
import { STARTED_STATUSES } from '../../../durable/kind/run-state.ts'
import { refusalIn, withoutFlags } from '../../../durable/workflow/format/retry-types.ts'
import type { RunValue, TreeRow } from '../../../durable/workflow/format/tree-rows.ts'
import { whyUnanswered } from '../ask-replica.ts'
import {
  type RetryOutlook,
  RUN_PAGE,
  type RunQuery,
  type RunSummary,
  STEERED,
  type SteerRequest,
  type TroubleCounts,
  type UnservedRow,
  type ValueQuery,
} from '../messages.ts'
import { firstKeys, refuse, visibleLines } from '../routes.ts'
import { showKey } from '../show-stored.ts'
import { entityReplicas } from '../store-faults.ts'
import { askRetry } from './ask-retry.ts'
import { countTroubles, findRuns, readRunTree, readRunValues, steerRun } from './ask-runs.ts'

const ASKED_AT_ONCE = 4
/** The runs of each workflow that a search finds. */
const FOUND_RUNS = 5
/** How long the dashboard waits for a replica to count the runs that no actor serves. @limit Internal */
const DASHBOARD_UNSERVED_MS = 10_000

const text = option.string()
const RUN = { workflow: text, key: text }

export const RUN_ROUTES: readonly DashboardRoute[] = [
  { path: '/runs/list', isAct: false, answer: list },
  { path: '/runs/tree', isAct: false, answer: tree },
  { path: '/runs/values', isAct: false, answer: values },
  { path: '/runs/troubles', isAct: false, answer: troubles },
  { path: '/runs/search', isAct: false, answer: search },
  { path: '/runs/unserved', isAct: false, answer: unserved },
  // It changes nothing, but replays the workflow's code, and needs the rights of a retry.
  { path: '/runs/outlook', isAct: true, answer: outlook },
  { path: '/runs/steer', isAct: true, answer: steer },
]

/** Keys are spelt as the command takes them. */
async function list(meshView: MeshView, request: IncomingMessage): Promise<RunSummary[]> {
  const types = { workflow: text, status: option.oneOf(STARTED_STATUSES), prefix: text }
  const { prefix, ...query } = await readBody<RunQuery>(request, types, 'workflow')
  const runs = await findRuns(meshView, { ...query, prefix: prefix && readKey(prefix, 'the prefix') }, RUN_PAGE).catch(
    refuse,
  )
  return runs.map((run) => ({ ...run, key: showKey(run.key), note: visible(run.note) }))
}

async function tree(meshView: MeshView, request: IncomingMessage): Promise<TreeRow[]> {
  const { workflow, key } = await readBody<Omit<SteerRequest, 'act'>>(request, RUN, 'workflow', 'key')
  const rows = await readRunTree(meshView, workflow, readKey(key, 'the key'), true).catch(refuse)
  return rows.map((row) => ({
    ...row,
    name: visible(row.name),
    workflow: row.workflow && visible(row.workflow),
    key: row.key === undefined ? undefined : showKey(row.key),
    error: row.error && visibleLines(row.error),
    shown: row.shown && visible(row.shown),
    traceId: row.traceId && visible(row.traceId),
  }))
}

async function values(meshView: MeshView, request: IncomingMessage): Promise<RunValue[]> {
  const { workflow, key, id } = await readBody<ValueQuery>(request, { ...RUN, id: text }, 'workflow', 'key', 'id')
  const found = await readRunValues(meshView, workflow, readKey(key, 'the key'), [id]).catch(refuse)
  return found.map((value) => ({ ...value, text: visibleLines(value.text) }))
}

async function troubles(meshView: MeshView, request: IncomingMessage): Promise<TroubleCounts[]> {
  const { workflows } = await readBody<{ workflows: readonly string[] }>(
    request,
    { workflows: option.list(text) },
    'workflows',
  )
  return await mapConcurrently(workflows, ASKED_AT_ONCE, async (workflow) => {
    try {
      return { workflow, ...(await countTroubles(meshView, workflow)) }
    } catch (error) {
      currentScope().throwIfCancelled()
      return { workflow, error: whyUnanswered(error) }
    }
  })
}

/** Finds runs by the start of their keys. A workflow that does not answer is left out, and its list says why. */
async function search(meshView: MeshView, request: IncomingMessage): Promise<Omit<SteerRequest, 'act'>[]> {
  const types = { workflows: option.list(text), prefix: text }
  const body = await readBody<{ workflows: readonly string[]; prefix: string }>(request, types, 'workflows', 'prefix')
  const prefix = readKey(body.prefix, 'the prefix')
  const found = await mapConcurrently(body.workflows, ASKED_AT_ONCE, async (workflow) => {
    const keys = (await firstKeys(meshView, workflow, prefix, FOUND_RUNS)) ?? []
    return keys.filter((key) => !isQueueKey(key)).map((key) => ({ workflow, key: showKey(key) }))
  })
  return found.flat()
}

/** Only counts runs. Their errors and values need a replica, which knows the workflow's grants and secrets. */
async function unserved(meshView: MeshView): Promise<UnservedRow[]> {
  const { askForUnserved, countStoredRuns } = await import('./unserved.ts')
  const hasReplicas = entityReplicas(meshView.members()).length > 0
  const { found, gaps } = hasReplicas
    ? await askForUnserved(meshView, DASHBOARD_UNSERVED_MS)
    : { found: await countStoredRuns(meshView.mesh), gaps: [] }
  if (found.length === 0 && gaps.length > 0) throw new HttpError(502, gaps.join('; '))
  return found.map(({ workflow, counts, isPartial }) => {
    const runs = STARTED_STATUSES.filter((status) => counts[status] > 0).map((status) => `${counts[status]} ${status}`)
    return { workflow: visible(workflow), runs: `${isPartial ? 'at least ' : ''}${runs.join(', ')}` }
  })
}

async function outlook(meshView: MeshView, request: IncomingMessage): Promise<RetryOutlook> {
  const { workflow, key } = await readBody<Omit<SteerRequest, 'act'>>(request, RUN, 'workflow', 'key')
  const answer = await askRetry(meshView, workflow, readKey(key, 'the key'), { dryRun: true }).catch(refuse)
  const refusal = refusalIn(answer)
  return {
    refusal: refusal && visible(forPage(refusal)),
    warning: typeof answer === 'object' ? visible(answer.warning) : null,
  }
}

function forPage(refusal: string): string {
  const cause = withoutFlags(refusal)
  return cause === refusal ? cause : `${cause}. The command 'greenroom runs retry' has other ways`
}

async function steer(meshView: MeshView, request: IncomingMessage): Promise<{ message: string }> {
  const types = { ...RUN, act: option.oneOf(['cancel', 'retry', 'kill']) }
  const { act, workflow, key } = await readBody<SteerRequest>(request, types, 'act', 'workflow', 'key')
  const refusal = await steerRun(meshView, act, { workflow, key: readKey(key, 'the key') }).catch(refuse)
  if (refusal !== null)
    throw new HttpError(409, visible(`${workflow} ${key} was left as it is, because ${forPage(refusal)}`))
  return { message: visible(`${workflow} ${key} ${STEERED[act]}`) }
}
