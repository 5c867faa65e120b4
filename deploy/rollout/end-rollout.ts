// Tells the hosts how a rollout has ended. They act on that by themselves, and the rollout only waits and reports.
import { showName } from '../../node/actor/show-name.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { askAll, unanswered, type Unanswered } from '../../nursery/inspect/ask-all.ts'
import { CATCH_UP, MERGE_PLANS } from '../builtins.ts'
import type { Deployment } from '../status/merged-deployment.ts'
import { rolloutChange } from '../policy/changes.ts'
import type { Placement } from '../policy/place-rollout.ts'
import { includesHost, isEligible } from '../policy/placement.ts'
import { type HostRef, isGood, type Keep, mergePlans, type Plan, type Rollout, spreads } from '../policy/plan.ts'
import { changeTimeout, type Hosts, LAST_ANSWER_MS, type MeshAccess, portalTo } from './hosts.ts'
import { migrationWarning } from './migration-warning.ts'
import { failureOn } from './rollout-error.ts'
import type { ChangedHost } from './trial-watch.ts'

/** How long a command waits for a host to record a verdict. @limit Internal */
const VERDICT_MS = 10_000
/**
 * How long a command waits for the other hosts of `--keep`. After that, they catch up without it.
 * @limit Internal
 */
const OTHER_HOSTS_MS = 120_000

interface Ending {
  /** With its verdict. */
  readonly rollout: Rollout
  /** Both are as they were before the rollout. */
  readonly deployment: Deployment
  readonly hosts: Hosts
  readonly placement: Placement
  /** The hosts that were sent the release, and those that are known to have started it. */
  readonly ordered: readonly HostRef[]
  readonly changed: readonly ChangedHost[]
  readonly mesh: MeshAccess
  readonly warn: (text: string) => void
  /** Records a host that the rollout has missed. */
  readonly skip: (host: HostRef, why: string) => void
}

/** It also works after Ctrl-C. */
export async function endRollout(ending: Ending): Promise<void> {
  await (ending.rollout.outcome === 'passed' ? pass(ending) : abort(ending))
}

async function pass(ending: Ending): Promise<void> {
  const { rollout, deployment, placement, skip } = ending
  const change = mergePlans(placement.change, rolloutChange(deployment.name, rollout))
  for (const { actor, silent } of await publish(change, ending))
    skip(actor, `has not learnt that the trial has passed (${silent})`)
  if (placement.keep !== undefined) await waitForOtherHosts(change, placement.keep, ending)
}

async function abort(ending: Ending): Promise<void> {
  const { rollout, deployment, changed, warn } = ending
  const { name } = deployment
  // A failed first start leaves no record, and a rollback that has not begun must not complete itself.
  if (changed.length === 0 && (deployment.latest === undefined || spreads(rollout))) return
  const untold = await publish(rolloutChange(name, rollout), ending)
  if (changed.length === 0) return
  if (spreads(rollout)) return warn('the hosts complete the rollback among themselves, or else run it again')
  if (rollout.reverts !== true) {
    const cure = deployment.latest === undefined ? 'deploy a fix' : `'greenroom deploy ${name} --rollback' undoes that`
    const names = changed.map(({ host }) => showName(host)).join(', ')
    return warn(`the new version stays on ${names}: ${cure}. With --revert, hosts return by themselves`)
  }
  announceRevert(ending)
  if (currentScope().cancelled) return
  for (const { actor, silent } of untold) warn(`${showName(actor)} was not told, and reverts by itself: ${silent}`)
  await waitForRevert(
    ending,
    untold.map(({ actor }) => actor),
  )
}

/** Returns the hosts that may have missed it. */
async function publish(change: Plan, ending: Ending): Promise<Unanswered<HostRef>[]> {
  const timeoutMs = currentScope().cancelled ? LAST_ANSWER_MS : VERDICT_MS
  const merge = async (host: HostRef): Promise<void> => await ask(portalOf(ending, host), MERGE_PLANS, [change])
  const answers = await new CancelScope().run(async () => await askAll(ending.ordered, merge, timeoutMs))
  return unanswered(answers)
}

function announceRevert({ rollout, deployment: { name, plan, latest }, warn }: Ending): void {
  const good = plan.rollouts.find(isGood)
  if (good === undefined)
    return warn(`${name} has no good release to return to${latest === undefined ? ', so it is stopped' : ''}`)
  warn('the hosts that were changed return to the last good release')
  const warning = migrationWarning(good.stateVersions, rollout.stateVersions ?? [])
  if (warning !== undefined) warn(warning)
}

async function waitForRevert(ending: Ending, untold: readonly HostRef[]): Promise<void> {
  const { deployment, changed, warn } = ending
  const revert = async ({ portal }: ChangedHost): Promise<void> => await ask(portal, CATCH_UP, deployment.name)
  const told = changed.filter(({ host }) => !includesHost(untold, host))
  const answers = await askAll(told, revert, changeTimeout(deployment.latest, deployment.latest).timeoutMs)
  for (const { actor, error } of unanswered(answers))
    warn(`the revert has failed on ${failureOn(actor.host, error).message}`)
}

/** A spare host can replace a lost one only if it has the release. A missing grant should show now, and not then. */
async function waitForOtherHosts(change: Plan, { count }: Keep, ending: Ending): Promise<void> {
  const { rollout, deployment, ordered, hosts, warn } = ending
  const { name, up, running } = deployment
  const plan = mergePlans(deployment.plan, change)
  const eligible = up.filter((host) => isEligible(plan, host))
  const others = up.filter((host) => !includesHost(ordered, host) && includesHost([...eligible, ...running], host))
  const catchUp = async (host: HostRef): Promise<void> => {
    const portal = portalOf(ending, host)
    await ask(portal, MERGE_PLANS, [change])
    if (rollout.only === undefined && includesHost(eligible, host)) await ask(portal, CATCH_UP, name, rollout.release)
    await ask(portal, CATCH_UP, name)
  }
  for (const { actor, error } of unanswered(await askAll(others, catchUp, OTHER_HOSTS_MS)))
    warn(`--keep cannot count on ${failureOn(actor, error).message}`)
  for (const { actor, silent } of hosts.silent) warn(`${showName(actor)} has not answered: ${silent}`)
  if (count !== 'all' && eligible.length < count)
    warn(`${name} has ${eligible.length} of the ${count} hosts of --keep, until more that match come up`)
}

function portalOf({ mesh, hosts }: Ending, host: HostRef): Portal {
  return portalTo(mesh, hosts, host)!
}
