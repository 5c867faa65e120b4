// Release 0.3.0 stored neither a plan nor the rollouts of its releases. Both are derived here, from the record alone.
//
// Each stamp is a serial. So hosts that upgrade their own records agree, whatever their clocks say, and every stamp of
// a command is higher. The rollouts are `untried`, which no host takes from another, so an upgrade starts nothing.
import { assignChange, rolloutChange, ruleChange } from '../policy/changes.ts'
import { emptyPlan, mergePlans, type Plan, type Rollout } from '../policy/plan.ts'
import type { DeploymentRecord, Release } from './deployment.ts'

type UnplannedRecord = Omit<DeploymentRecord, 'plan'> & { readonly plan?: Plan | undefined }
type UnplannedRelease = Omit<Release, 'rollout'> & { readonly rollout?: Rollout | undefined }

/** Gives a release its rollout, unless it has one. */
export function upgradeRelease(release: UnplannedRelease): Release {
  const { id, serial, origin, version, by, at } = release
  const when = { stamp: serial, serial }
  const untried: Rollout = { ...when, id: `${id}/${serial}`, release: id, version, by, at, origin, outcome: 'untried' }
  return { ...release, rollout: release.rollout ?? untried }
}

/** Gives a record its plan, unless it has one. */
export function upgradeRecord<T extends UnplannedRecord>(record: T): T & { readonly plan: Plan } {
  return { ...record, plan: record.plan ?? planOf(record) }
}

function planOf({ name, serial, hosts, current, previous }: UnplannedRecord): Plan {
  // A host reports this for a name that it has no readable record of.
  if (serial === 0) return emptyPlan(name)
  const when = { stamp: serial, serial }
  // The list of an undeploy replaces earlier ones, so a host that has missed it brings no other host back.
  if (current === undefined) return ruleChange(name, when, undefined, hosts)
  return [current, previous]
    .flatMap((release) => (release === undefined ? [] : rolloutChange(name, release.rollout)))
    .reduce(mergePlans, assignChange(name, when, hosts))
}
