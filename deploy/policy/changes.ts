// What each event adds to a plan. Each result is a small plan of its own, to be merged into the whole.
import { type Assignment, emptyPlan, type HostRef, type Keep, type Plan, type Rollout, type Stamped } from './plan.ts'

/** A rollout has begun or ended. */
export function rolloutChange(name: string, rollout: Rollout): Plan {
  return { ...emptyPlan(name), rollouts: [rollout] }
}

/** Hosts are added to a deployment. */
export function assignChange(name: string, when: Stamped, hosts: readonly HostRef[]): Plan {
  return { ...emptyPlan(name), hosts: hosts.map((host) => assignment(host, when)) }
}

/** `--keep` is set, renewed or cleared, and these hosts replace all others. */
export function ruleChange(name: string, when: Stamped, keep: Keep | undefined, hosts: readonly HostRef[]): Plan {
  return { ...assignChange(name, when, hosts), rule: { stamp: when.stamp, serial: when.serial, keep } }
}

/** A host joins under `--keep`. It uses the rule's stamp, so that the next rule cancels it. */
export function joinChange({ name, rule, joined = [] }: Plan, host: HostRef): Plan {
  const rank = 1 + Math.max(0, ...joined.map((one) => one.rank))
  return { ...emptyPlan(name), joined: [{ ...assignment(host, rule!), rank }] }
}

export function undeployChange(name: string, { stamp, serial }: Stamped, hosts: readonly HostRef[] | 'all'): Plan {
  if (hosts === 'all') return { ...emptyPlan(name), undeployed: { stamp, serial } }
  const removed = hosts.map((host) => ({ ...assignment(host, { stamp, serial }), isRemoved: true }))
  return { ...emptyPlan(name), hosts: removed }
}

function assignment({ name, id }: HostRef, { stamp, serial }: Stamped): Assignment {
  return { name, id, stamp, serial, rank: 0, isRemoved: false }
}
