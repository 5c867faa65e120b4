// Which hosts a command changes, and what it adds to the plan about them.
import { assignChange, ruleChange } from './changes.ts'
import {
  assignmentOf,
  countOf,
  distinctHosts,
  holdersOf,
  type Host,
  includesHost,
  isEligible,
  selects,
} from './placement.ts'
import {
  assignmentsOf,
  canonical,
  emptyPlan,
  type HostRef,
  type Keep,
  mergePlans,
  type Plan,
  type Rollout,
  type Selector,
  type Stamped,
} from './plan.ts'

/** What a command sees of a deployment. */
export interface Seen {
  readonly plan: Plan
  /** The hosts that have answered, first those that run the fewest deployments. */
  readonly up: readonly Host[]
  /** Those that should run it, and those that do. */
  readonly hosts: readonly HostRef[]
  readonly running: readonly HostRef[]
}

export interface Placement {
  /** All commands take the same order, so two at once meet on the first host that they share. */
  readonly targets: readonly HostRef[]
  readonly only: Selector | undefined
  readonly keep: Keep | undefined
  /** Counts once the rollout has passed. */
  readonly change: Plan
}

/** @param keep the rule from now on, if any */
export function placeRollout(seen: Seen, when: Stamped, on: Selector | undefined, keep: Keep | undefined): Placement {
  return keep === undefined ? placeOnce(seen, when, on) : placeByRule(seen, when, on, keep)
}

function placeOnce({ plan, up, hosts, running }: Seen, when: Stamped, on: Selector | undefined): Placement {
  const wasKept = plan.rule?.keep !== undefined
  const staying = running.filter((host) => assignmentOf(plan, host, up)?.isRemoved !== true)
  const all = wasKept ? staying : [...hosts, ...staying]
  const targets = distinctHosts(
    on === undefined ? all : [...on.hosts, ...up.filter((host) => selects({ ...on, hosts: [] }, host))],
  )
  const placed = { targets, only: on, keep: undefined }
  if (wasKept) return { ...placed, change: ruleChange(plan.name, when, undefined, distinctHosts([...all, ...targets])) }

  // A host that is away keeps its stamp, because an undeploy beyond a partition may have removed it.
  const chosen = targets.filter((host) => on !== undefined || includesHost(up, host))
  const added = assignChange(plan.name, when, chosen)
  // Under grants, hosts may know of each other only from commands.
  const known = assignmentsOf(plan).filter(({ isRemoved }) => !isRemoved)
  return { ...placed, change: mergePlans(added, { ...added, hosts: known }) }
}

function placeByRule({ plan, up, running }: Seen, when: Stamped, on: Selector | undefined, keep: Keep): Placement {
  const ruled = { ...plan, rule: { ...when, keep } }
  // Any member can claim a tag. So without --on, a new host must get the code from a peer, which checks its rights.
  const isCandidate = (host: Host): boolean =>
    (on !== undefined && selects(on, host) && selects(keep.on, host)) ||
    (includesHost(running, host) && isEligible(ruled, host))
  const candidates = up.filter(isCandidate)
  const byPreference = new Set([
    ...holdersOf(plan, up).filter(isCandidate),
    ...candidates.filter((host) => includesHost(running, host)),
    ...candidates.filter((host) => isEligible(ruled, host)),
    ...candidates,
  ])
  const holders = [...byPreference].slice(0, countOf(keep))
  const only = canonical(on) === canonical(keep.on) ? undefined : on
  const targets = distinctHosts(holders.filter((host) => only === undefined || selects(only, host)))
  return { targets, only, keep, change: ruleChange(plan.name, when, keep, holders) }
}

/** What counts from the first host on. */
export function earlyChange({ change }: Placement, { reverts, isProven }: Pick<Rollout, 'reverts' | 'isProven'>): Plan {
  // The hosts complete such a rollback without its command.
  if (isProven === true) return change
  // Hosts that stay on a failed release must be reached by the next deploy.
  return reverts === true || change.rule !== undefined ? emptyPlan(change.name) : change
}
