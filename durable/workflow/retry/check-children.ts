// Plans the retries of a run's unfinished descendants ahead, so that a refusal comes before anything has changed.
import { kinds } from '../../kind/kind.ts'
import { showId, treePrefix } from '../../kind/run-names.ts'
import { hasEnded } from '../../kind/run-state.ts'
import { pathOf } from '../../store/format.ts'
import type { StartOperation } from '../format/operation-types.ts'
import type { ChildRetry, RetryRequest } from '../format/retry-types.ts'
import { retryOf } from '../row/operations.ts'
import type { RunView } from './draft.ts'
import { type Plan, planChild } from './plan.ts'
import { blocked, describeChildRefusal, firstRefusal, type RetryRefusal, unsafe, type Verdict } from './refusal.ts'

/** The time in which a retry checks children, so many at once. A child that it has not reached refuses by itself, which fails its nursery. @limit Internal, with CHECKED_AT_ONCE */
const CHECK_CHILDREN_MS = 10_000
const CHECKED_AT_ONCE = 32

/** Returns a warning for the topmost run if its descendants have any. */
export async function checkChildren(
  top: RunView,
  topPlan: Plan,
  { dryRun }: RetryRequest,
): Promise<string[] | RetryRefusal> {
  // `from` repairs one child at a time, which the refusal of another must not prevent.
  if (dryRun !== true && topPlan.nurseries.some(({ goesBack }) => goesBack)) return []
  const deadline = performance.now() + CHECK_CHILDREN_MS
  const pending = childrenOf(top, topPlan, '')
  const warnings: string[] = []
  const check = async (child: Child): Promise<Verdict> => {
    const refusal = await planAhead(child, pending, warnings)
    // A blocked child decides for itself, because its own replica may have the fix that this replica lacks.
    if (refusal === undefined || (refusal.type === 'blocked' && dryRun !== true)) return undefined
    return blocked(describeChildRefusal(child.name, refusal))
  }
  while (pending.length > 0 && performance.now() < deadline) {
    const refusal = await firstRefusal(pending.splice(0, CHECKED_AT_ONCE).map(check))
    if (refusal !== undefined) return refusal
  }
  if (pending.length > 0 && dryRun === true)
    return blocked(`a dry run has no time for ${pending.length} of its children, though no other would refuse`)
  if (warnings.length <= 1) return warnings
  return [warnings[0]!, `has more such warnings (${warnings.length - 1}), which the replicas log as the children go on`]
}

interface Child {
  /** The child's path from the topmost run, as the option `from` takes it. */
  readonly name: string
  readonly parent: RunView
  readonly start: StartOperation
  readonly options: ChildRetry
}

function childrenOf(parent: RunView, { starts, nurseries }: Plan, prefix: string): Child[] {
  return starts.flatMap((start) => {
    const nursery = nurseries.find(({ id }) => id === start.nursery)
    return nursery ? { name: prefix + showId(start.id), parent, start, options: retryOf(nursery, start) } : []
  })
}

/** Plans a child's retry. Adds its own unfinished children to `pending`, and its warnings to `warnings`. */
async function planAhead(
  { name, parent, start, options }: Child,
  pending: Child[],
  warnings: string[],
): Promise<Verdict> {
  const { host, now } = parent
  const kind = kinds.get(start.workflow)!
  const key = treePrefix(parent.kind.name, parent.self.key) + start.id
  const path = pathOf(kind.name, key)
  const run = await host.calls.load(path)
  if (run.status === 'new' && options.restartChildren !== true)
    return unsafe('it has been deleted, so its finished steps are unknown')
  if (!hasEnded(run) || run.begunAt === undefined || (run.status === 'done' && options.from === undefined))
    return undefined
  const view = { kind, definition: kind.workflow!, host, now, path, run, self: { key } }
  const plan = await planChild(view, start.args, options)
  if (plan.type !== 'plan') return plan
  for (const text of plan.warnings) warnings.push(`has the child '${name}', which ${text}`)
  for (const grandchild of childrenOf(view, plan, `${name}/`)) pending.push(grandchild)
  return undefined
}
