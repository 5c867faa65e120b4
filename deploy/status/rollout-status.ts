// How far the newest rollout of a deployment has come. It is pure.
import { releasesOf } from '../records/deployment.ts'
import { type Deployment, statusOn } from './merged-deployment.ts'
import { isFor } from '../policy/next-step.ts'
import { includesHost } from '../policy/placement.ts'
import { type HostRef, isBad, newestFirst, type Rollout } from '../policy/plan.ts'

/** A deploy or rollback, as `--json` prints it. */
export interface RolloutSummary {
  /** What `--rollback --to` takes. */
  readonly number: number
  readonly version: string
  readonly by: string
  /** Milliseconds since the epoch. */
  readonly at: number
  readonly outcome: Rollout['outcome']
  /** Why it failed or was interrupted. The reason may have several lines. */
  readonly fault: { readonly host: string | null; readonly why: string } | null
  /** In a rollback, the number of the deploy that it returned to. */
  readonly rollbackTo: number | null
}

export interface RolloutStatus extends RolloutSummary {
  /** Null unless a host that has answered works on it. */
  readonly progress: Progress | null
  /** Whether `--revert` has taken it off all hosts that have answered. */
  readonly reverted: boolean
}

interface Progress {
  /** The hosts that run the release, and all that should. */
  readonly changed: number
  readonly total: number
  readonly trialLeftMs: number
}

interface ActiveRollout {
  readonly rollout: Rollout
  /** The hosts of its orders. Its `--on` may leave some of them out. */
  readonly hosts: readonly HostRef[]
}

export function summarize({ serial, version, by, at, outcome, fault, origin }: Rollout): RolloutSummary {
  const told = fault === undefined ? null : { host: fault.host ?? null, why: fault.why }
  return { number: serial, version, by, at, outcome, fault: told, rollbackTo: origin ?? null }
}

/** The rollout in progress, or else the newest. */
export function rolloutStatus(deployment: Deployment): RolloutStatus | null {
  const active = activeRollout(deployment)?.rollout
  if (active !== undefined) return { ...summarize(active), progress: progressOf(deployment, active), reverted: false }
  const [newest] = deployment.plan.rollouts
  if (newest === undefined) return null
  return { ...summarize(newest), progress: null, reverted: wasReverted(deployment, newest) }
}

/** The hosts that the rollout in progress has yet to change. */
export function waitingHosts(deployment: Deployment): HostRef[] {
  const active = activeRollout(deployment)
  if (active === undefined) return []
  const changed = changedHosts(deployment, active.rollout)
  return deployment.up
    .filter((host) => includesHost(active.hosts, host) && !includesHost(changed, host))
    .filter((host) => isFor(active.rollout, host))
}

/** The plan alone does not tell: a rollout stays `on trial` there if its command and its hosts are gone. */
function activeRollout({ plan, records }: Deployment): ActiveRollout | undefined {
  const ended = new Set(plan.rollouts.filter(({ outcome }) => outcome !== 'on trial').map(({ id }) => id))
  const active = records.flatMap(({ status }) => {
    const { rollout, hosts = [] } = status.activity ?? {}
    return rollout === undefined || ended.has(rollout.id) ? [] : { rollout, hosts }
  })
  return active.toSorted((a, b) => newestFirst(a.rollout, b.rollout))[0]
}

function progressOf(deployment: Deployment, rollout: Rollout): Progress {
  const changed = changedHosts(deployment, rollout)
  const total = changed.length + waitingHosts(deployment).length
  const trialLeftMs = Math.max(0, ...changed.map((host) => statusOn(deployment, host)?.activity?.leftMs ?? 0))
  return { changed: changed.length, total, trialLeftMs }
}

/** A release that could not start on its first host is kept nowhere, and left nothing to revert. */
function wasReverted(deployment: Deployment, rollout: Rollout): boolean {
  const hasRun = deployment.records.some(({ status }) => releasesOf(status).some(({ id }) => id === rollout.release))
  return isBad(rollout) && rollout.reverts === true && hasRun && changedHosts(deployment, rollout).length === 0
}

function changedHosts({ records }: Deployment, { id }: Rollout): HostRef[] {
  return records.filter(({ status }) => status.current?.rollout.id === id).map(({ host }) => host)
}
