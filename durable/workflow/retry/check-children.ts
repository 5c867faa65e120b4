// Plans the retries of a run's unfinished descendants ahead, so that a refusal comes before anything has changed.
import { kinds } from '../../kind/kind.ts'
import { showId, treePrefix } from '../../kind/run-names.ts'
import { hasEnded } from '../../kind/run-state.ts'
import { pathOf } from '../../store/format.ts'
import type { StartOperation } from '../format/operation-types.ts'
import { retryOf } from '../row/operations.ts'
import type { RunView } from './draft.ts'
import { type Plan, planChild } from './plan.ts'
import { CleanedUp, describeChildRefusal, RetryRefusal } from './refusal.ts'
import type { ChildRetry, RetryRequest } from '../format/retry-types.ts'

/** The time in which a retry checks children, so many at once. A child that it has not reached refuses by itself, which fails its nursery. @limit Internal, with CHECKED_AT_ONCE */
const CHECK_CHILDREN_MS = 10_000
const CHECKED_AT_ONCE = 32

/** Returns a warning for the topmost run if its descendants have any. @throws RetryRefusal */
export async function checkChildren(top: RunView, topPlan: Plan, { dryRun }: RetryRequest): Promise<string[]> {
  // `from` repairs one child at a time, which the refusal of another must not prevent.
  if (dryRun !== true && topPlan.nurseries.some(({ goesBack }) => goesBack)) return []
  const deadline = performance.now() + CHECK_CHILDREN_MS
  const pending = childrenOf(top, topPlan, '')
  const warnings: string[] = []
  const check = async (child: Child): Promise<void> => {
    try {
      for (const grandchild of await planAhead(child, warnings)) pending.push(grandchild)
    } catch (error) {
      if (!(error instanceof RetryRefusal)) throw error
      // Other refusals are left to the child, whose own replica may have the fix that this one lacks.
      if (error instanceof CleanedUp || dryRun === true) throw new RetryRefusal(describeChildRefusal(child.name, error))
    }
  }
  while (pending.length > 0 && performance.now() < deadline)
    await Promise.all(pending.splice(0, CHECKED_AT_ONCE).map(check))
  if (pending.length > 0 && dryRun === true)
    throw new RetryRefusal(`a dry run has no time for ${pending.length} of its children, though no other would refuse`)
  if (warnings.length <= 1) return warnings
  return [warnings[0]!, `has more such warnings (${warnings.length - 1}), which the replicas log as the children go on`]
}

interface Child {
  /** As `from` takes it in the topmost run. */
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

/** Returns the child's own unfinished children, and adds to `warnings`. @throws RetryRefusal */
async function planAhead({ name, parent, start, options }: Child, warnings: string[]): Promise<Child[]> {
  const { host, now } = parent
  const kind = kinds.get(start.workflow)!
  const key = treePrefix(parent.kind.name, parent.self.key) + start.id
  const path = pathOf(kind.name, key)
  const run = await host.calls.load(path)
  if (run.status === 'new' && options.restartChildren !== true)
    throw new CleanedUp('it has been deleted, so its finished steps are unknown')
  if (!hasEnded(run) || run.begunAt === undefined || (run.status === 'done' && options.from === undefined)) return []
  const view = { kind, definition: kind.workflow!, host, now, path, run, self: { key } }
  const plan = await planChild(view, start.args, options)
  for (const text of plan.warnings ?? []) warnings.push(`has the child '${name}', which ${text}`)
  return childrenOf(view, plan, `${name}/`)
}
