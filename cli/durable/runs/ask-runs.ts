// What the command and the dashboard ask the replicas of workflows. The answers are checked here, and not escaped yet.
import { CommandError, EXIT } from '../../kit/command-error.ts'
import type { MeshView } from '../../kit/mesh/mesh-view.ts'
import { visible } from '../../kit/output/text.ts'
import type { Portal } from '../../../index.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import { describeError } from '../../../node/errors/errors.ts'
import * as shape from '../../../node/input/shapes.ts'
import { ask, askStream } from '../../../rpc/functions/define-builtin.ts'
import {
  type PauseAct,
  type QueueReport,
  RUN_PAUSE,
  RUN_QUEUE,
  RUN_REPAIR,
  RUN_TREE,
  RUN_TROUBLES,
  RUN_VALUES,
} from '../../../durable/admin/builtins.ts'
import { isAnswer, LIST } from '../../../durable/kind/protocol.ts'
import { FOLLOW, type RunStatus, STARTED_STATUSES } from '../../../durable/kind/run-state.ts'
import {
  MAX_TREE_ROWS,
  ROW_TYPES,
  type RunAct,
  type RunValue,
  type TreeRow,
  VALUE_LABELS,
} from '../../../durable/workflow/format/tree-rows.ts'
import { askReplica, missingRight } from '../ask-replica.ts'
import type { RunQuery, RunSummary } from '../messages.ts'
import { entityReplicas } from '../store-faults.ts'

/** The wait for a replica to confirm a pause or resume. That replica may itself wait twice for a silent one. @limit Internal */
const PAUSE_MS = 15_000

const STATUS = shape.oneOf('new', ...STARTED_STATUSES)
const [text, number] = [shape.lenient(shape.string), shape.lenient(shape.number)]
const DATE = shape.matching<Date>('a date', (value) => value instanceof Date && !Number.isNaN(value.getTime()))
const TREE: shape.Shape<TreeRow[]> = shape.list(
  shape.object({
    depth: shape.integer(0, MAX_TREE_ROWS),
    type: shape.oneOf(...ROW_TYPES),
    name: shape.string,
    id: text,
    occurrence: number,
    status: shape.lenient(STATUS),
    at: number,
    ms: number,
    until: number,
    attempt: number,
    error: text,
    workflow: text,
    key: text,
    isCancelling: shape.lenient(shape.boolean),
    isFolded: shape.lenient(shape.boolean),
    shown: text,
    traceId: text,
  }),
  MAX_TREE_ROWS,
  1,
)
const VALUES: shape.Shape<RunValue[]> = shape.list(
  shape.object({ id: shape.string, label: shape.oneOf(...VALUE_LABELS), text: shape.string, isCut: shape.boolean }),
  MAX_TREE_ROWS + 1,
)
const TROUBLES = shape.object({ failed: shape.count, stuck: shape.count })
const QUEUE = shape.object({
  oldestQueuedMs: shape.nullable(shape.count),
  isPaused: shape.boolean,
  pausedTenants: shape.list(shape.string, Infinity),
})
const LISTED = shape.object({ key: shape.string, state: shape.object({ status: STATUS }) })
const FOUND = shape.object({
  key: shape.string,
  state: shape.object({
    status: STATUS,
    startedAt: DATE,
    endedAt: shape.lenient(DATE),
    runningStep: text,
    waitingFor: shape.lenient(
      shape.object({ type: shape.string, name: shape.string, error: text, ended: number, started: number }),
    ),
    isCancelling: shape.lenient(shape.boolean),
    problem: text,
    error: shape.optional(shape.unchecked()),
  }),
})

/** The workflows that some actor serves, sorted. */
export async function servedWorkflows(meshView: MeshView): Promise<string[]> {
  const unknown = new Set(entityReplicas(meshView.members()).flatMap(({ kinds }) => kinds))
  const workflows: string[] = []
  for (const kind of unknown) {
    const functions = await askReplica(meshView, kind, async (portal) => await portal.describe())
    const ids = new Set(functions.map(({ id }) => id))
    // The one answer settles all kinds of that replica.
    for (const other of unknown) {
      if (ids.has(`${other}#${FOLLOW}`)) workflows.push(other)
      if (ids.has(`${other}#${FOLLOW}`) || ids.has(`${other}#${LIST}`)) unknown.delete(other)
    }
  }
  return workflows.toSorted()
}

/** @throws CommandError `NO_SUCH_WORKFLOW` */
export async function requireWorkflow(meshView: MeshView, workflow: string): Promise<void> {
  if (entityReplicas(meshView.members()).some(({ kinds }) => kinds.includes(workflow))) return
  throw noSuchWorkflow(workflow, await servedWorkflows(meshView))
}

export function noSuchWorkflow(workflow: string, served: readonly string[], more?: string): Error {
  const cure = served.length === 0 ? 'start one that has it in its modules' : `use ${served.map(visible).join(', ')}`
  return new CommandError(
    'NO_SUCH_WORKFLOW',
    EXIT.noActor,
    `no actor serves the workflow '${visible(workflow)}': ${cure}${more === undefined ? '' : `; ${more}`}`,
  )
}

export async function countRuns(meshView: MeshView, workflow: string, status: RunStatus): Promise<number> {
  return await askReplica(meshView, workflow, async (portal) => {
    const [count] = await Array.fromAsync(portal.stream(`${workflow}#${LIST}`, { where: { status }, count: true }))
    return read(shape.count, count, portal)
  })
}

/** Returns undefined if a right is missing. */
export async function readQueue(meshView: MeshView, workflow: string): Promise<QueueReport | undefined> {
  try {
    return await askReplica(meshView, workflow, async (portal) =>
      read(QUEUE, await ask(portal, RUN_QUEUE, workflow), portal),
    )
  } catch (error) {
    if (missingRight(error) === undefined) throw error
    return undefined
  }
}

/** The newest runs, the newest first. An index serves only one status at a time. */
export async function findRuns(meshView: MeshView, query: RunQuery, limit: number): Promise<RunSummary[]> {
  const { workflow, status, prefix } = query
  const find = async (portal: Portal, one: RunStatus): Promise<RunSummary[]> => {
    const request = { where: { status: one }, prefix, orderBy: { startedAt: 'desc' }, limit }
    const found = portal.stream(`${workflow}#${LIST}`, request)
    return await Array.fromAsync(found, (item) => summaryOf(workflow, read(FOUND, item, portal)))
  }
  const statuses = status === undefined ? STARTED_STATUSES : [status]
  const lists = await askReplica(meshView, workflow, (portal) => Promise.all(statuses.map((one) => find(portal, one))))
  // A run may have changed its status between two lists.
  return newestFirst([...new Map(lists.flat().map((run) => [run.key, run])).values()]).slice(0, limit)
}

export function newestFirst(runs: readonly RunSummary[]): RunSummary[] {
  return runs.toSorted((a, b) => b.startedAt - a.startedAt)
}

export async function readRunTree(
  meshView: MeshView,
  workflow: string,
  key: string,
  folds: boolean,
): Promise<TreeRow[]> {
  return await askReplica(meshView, workflow, async (portal) => {
    const rows = await ask(portal, RUN_TREE, workflow, key, true, folds).catch(async (error: unknown) => {
      if (missingRight(error) !== 'logs') throw error
      return await ask(portal, RUN_TREE, workflow, key, false, folds)
    })
    return read(TREE, rows, portal)
  })
}

/** Returns the values of one run's rows. */
export async function readRunValues(
  meshView: MeshView,
  workflow: string,
  key: string,
  ids: readonly string[],
): Promise<RunValue[]> {
  return await askReplica(meshView, workflow, async (portal) =>
    read(VALUES, await ask(portal, RUN_VALUES, workflow, key, ids), portal),
  )
}

export async function countTroubles(meshView: MeshView, workflow: string): Promise<shape.Infer<typeof TROUBLES>> {
  return await askReplica(meshView, workflow, async (portal) =>
    read(TROUBLES, await ask(portal, RUN_TROUBLES, workflow), portal),
  )
}

/** Returns null, or why nothing was done. @param args the name and value of a signal */
export async function steerRun(
  meshView: MeshView,
  act: RunAct | 'cancel' | 'signal',
  { workflow, key }: { readonly workflow: string; readonly key: string },
  ...args: unknown[]
): Promise<string | null> {
  const steer = async (portal: Portal): Promise<string | null> => {
    if (act !== 'cancel' && act !== 'signal')
      return read(
        shape.nullable(shape.string),
        await ask(portal, RUN_REPAIR, act, workflow, key, operatorName()),
        portal,
      )
    const outcome = await portal.invoke(`${workflow}#${act}`, [key, ...args])
    if (outcome.kind === 'value' && outcome.value === true) return null
    return act === 'signal' ? 'it has ended' : 'it has ended, or was never started'
  }
  // After any other failure, the act may have taken effect.
  return await askReplica(meshView, workflow, steer, (error) => missingRight(error) !== undefined)
}

/** Pauses or resumes. The request may be repeated at any replica. @param tenant null for all */
export async function changePause(
  meshView: MeshView,
  act: PauseAct,
  workflow: string,
  tenant: string | null,
): Promise<void> {
  const id = crypto.randomUUID()
  const change = async (portal: Portal): Promise<void> => {
    const [reply] = await Array.fromAsync(askStream(portal, RUN_PAUSE, act, workflow, tenant, operatorName(), id))
    if (reply === undefined || !isAnswer(reply)) throw new Error(read(shape.string, reply?.message, portal))
  }
  await askReplica(meshView, workflow, change, undefined, PAUSE_MS)
}

/** Whether a key has no run. It is false if the caller lacks the right to know. */
export async function isUnstarted(meshView: MeshView, workflow: string, key: string): Promise<boolean> {
  const find = async (portal: Portal): Promise<boolean> => {
    // No key with this prefix comes before the key itself.
    const [item] = await Array.fromAsync(portal.stream(`${workflow}#${LIST}`, { prefix: key, limit: 1 }))
    const first = item === undefined ? undefined : read(LISTED, item, portal)
    return first?.key !== key || first.state.status === 'new'
  }
  try {
    return await askReplica(meshView, workflow, find)
  } catch (error) {
    if (missingRight(error) === undefined) throw error
    return false
  }
}

export function summaryOf(workflow: string, { key, state }: shape.Infer<typeof FOUND>): RunSummary {
  const { status, startedAt, endedAt } = state
  return {
    workflow,
    key,
    status,
    startedAt: startedAt.getTime(),
    endedAt: endedAt?.getTime() ?? null,
    note: noteOf(state),
  }
}

function noteOf(state: shape.Infer<typeof FOUND>['state']): string {
  const { status, problem, waitingFor, runningStep, isCancelling, error } = state
  if (status === 'failed' || status === 'cancelled') return describeError(error)
  const waiting =
    waitingFor && `${waitingFor.type} ${waitingFor.name}${waitingFor.error ? `: ${waitingFor.error}` : ''}`
  const progress = waitingFor?.started !== undefined && `${waitingFor.ended} of ${waitingFor.started} ended`
  const notes = [
    isCancelling === true && 'cancelling',
    problem,
    waiting,
    progress,
    runningStep && `step ${runningStep}`,
  ]
  return notes.filter(Boolean).join(', ')
}

function read<T>(expected: shape.Shape<T>, answer: unknown, { name }: Portal): T {
  return shape.read(expected, answer, (why) => new Error(`the answer of ${name} is malformed: ${why}`))
}
