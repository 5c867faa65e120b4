// Decides where and how a release is rolled out, for a deploy and for a rollback.
import { randomBytes } from 'node:crypto'
import { operatorName } from '../../node/actor/operator-name.ts'
import { showName } from '../../node/actor/show-name.ts'
import * as option from '../../node/input/option-types.ts'
import type { Deployment } from '../status/merged-deployment.ts'
import { type Placement, placeRollout } from '../policy/place-rollout.ts'
import { distinctHosts, includesHost } from '../policy/placement.ts'
import { canonical, type Keep, nextStamp, type Rollout, type Selector } from '../policy/plan.ts'
import { DEPLOYED_TRIAL_MS, scaled } from '../waits.ts'
import { type Hosts, mentionSilent, selectedHosts } from './hosts.ts'
import { RolloutError } from './rollout-error.ts'

/** As the flags of these names. One that is left out stays as it was in the last rollout. */
interface Wishes {
  readonly on?: Selector | undefined
  readonly keep?: Keep['count'] | false | undefined
  /** Milliseconds. */
  readonly trial?: number | undefined
  readonly revert?: boolean | undefined
  /** It alone holds only for this rollout. */
  readonly ignoreRuns?: boolean | undefined
}

/** A rollout before its release is known. */
type Draft = Omit<Rollout, 'release' | 'version'> & { readonly trialMs: number; readonly reverts: boolean }

export interface ChosenRollout {
  readonly draft: Draft
  readonly placement: Placement
  /** Whether a host refuses a release that does not fit the open runs of workflows. */
  readonly checksRuns: boolean
}

/** @throws RolloutError `BAD_OPTION` if the wishes leave no host, InvalidArgument */
export function chooseRollout(options: Wishes, deployment: Deployment, hosts: Hosts, isFolder: boolean): ChosenRollout {
  const { plan, latest } = deployment
  const at = Date.now()
  const when = { stamp: nextStamp(plan, at), serial: deployment.serial + 1 }
  const { on } = options
  const seen = options.keep === false || agreeOnKeep(deployment) ? deployment : withoutKeep(deployment)
  const placed = placeRollout(seen, when, on, chooseKeep(options, on, seen.plan.rule?.keep))
  // A silent host that `--on` selects is reported as skipped.
  const selected = on === undefined || placed.keep !== undefined ? [] : selectedHosts(on, hosts)
  const placement = { ...placed, targets: distinctHosts([...placed.targets, ...selected]) }
  requireTargets(placement, deployment, hosts)

  // These two also stay after a rollout that was reverted.
  const isSameForm = latest !== undefined && (latest.start !== undefined) === isFolder
  const before = isSameForm ? plan.rollouts.find((rollout) => rollout.trialMs !== undefined) : undefined
  const trialMs = option.milliseconds(0)(options.trial ?? before?.trialMs ?? scaled(DEPLOYED_TRIAL_MS), '--trial')
  const reverts = options.revert ?? before?.reverts ?? isFolder
  const id = randomBytes(8).toString('hex')
  const draft: Draft = {
    ...when,
    id,
    by: operatorName(),
    at,
    only: placement.only,
    trialMs,
    reverts,
    outcome: 'on trial',
  }
  // `--trial 0` skips that check too.
  return { draft, placement, checksRuns: options.ignoreRuns !== true && options.trial !== 0 }
}

/** Under grants, a command must not carry one host's rule to another that would refuse it from that host. */
function agreeOnKeep({ plan, records }: Deployment): boolean {
  const running = records.filter(({ status }) => status.current !== undefined)
  return running.every(({ status }) => canonical(status.plan.rule?.keep) === canonical(plan.rule?.keep))
}

/** The rollout then goes to the hosts that run the deployment, and each keeps its rule. */
function withoutKeep(deployment: Deployment): Deployment {
  return {
    ...deployment,
    hosts: [],
    plan: {
      ...deployment.plan,
      rule: undefined,
      joined: [],
      hosts: deployment.plan.hosts.filter(({ isRemoved }) => isRemoved),
    },
  }
}

function chooseKeep({ keep: count }: Wishes, on: Selector | undefined, before: Keep | undefined): Keep | undefined {
  if (count === undefined) return before
  if (count === false) return undefined
  const selector = on ?? before?.on
  if (selector !== undefined) return { count, on: selector }
  throw badOption("--keep needs to know the hosts: give --on too, as in --on tag=web, or --on 'name=*' for all")
}

function requireTargets({ targets, keep, only }: Placement, { name }: Deployment, hosts: Hosts): void {
  const { members } = hosts
  const stray = keep && only?.hosts.find((host) => includesHost(members, host) && !includesHost(targets, host))
  if (stray !== undefined || (keep !== undefined && only !== undefined && targets.length === 0)) {
    const where = stray === undefined ? 'those hosts' : showName(stray)
    throw badOption(`--keep does not place ${name} on ${where}: give --keep again to move it, or --no-keep`)
  }
  if (targets.length > 0) return
  const choice = members.map(showName).join(', ') || "none; 'greenroom up --allow-code' starts one"
  throw badOption(
    `no host that is up has ${name}, so give --on. Hosts that accept code: ${choice}${mentionSilent(hosts)}`,
  )
}

function badOption(message: string): RolloutError {
  return new RolloutError('BAD_OPTION', message)
}
