// Runs in a deployed replica, and answers its host's check of the open runs.
import { hostIdIn } from '../../discovery/records/instance-group.ts'
import { OPEN_STATUSES } from '../../durable/kind/run-state.ts'
import { replicaState } from '../../durable/replica/replica-state.ts'
import type { Replica } from '../../durable/replica/replica.ts'
import type { Runs } from '../../durable/workflow/runs.ts'
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { OpenRuns } from '../builtins.ts'

/** @throws NotGranted */
export function trialWarning(runtime: ActorRuntime, peer: string): string | null {
  return replicaFor(runtime, peer)?.trialWarnings.join('. ') || null
}

/** @throws NotGranted, StoreFailed */
export async function describeOpenRuns(runtime: ActorRuntime, peer: string, workflow: string): Promise<OpenRuns> {
  const runs: Runs | undefined = replicaFor(runtime, peer)?.runs
  const finder = runs?.finder
  const kind = finder?.workflows.find(({ name }) => name === workflow)
  const open = { count: 0 }
  if (finder === undefined || kind === undefined) return open
  for (const status of OPEN_STATUSES) open.count += await finder.count(kind, status)
  return open
}

/** A deployed folder is a tree of its own, at which its host holds no grant. @throws NotGranted */
function replicaFor(runtime: ActorRuntime, peer: string): Replica | undefined {
  const { registry } = runtime.discovery.state
  const root = registry.get(registry.get(runtime.self.id)?.root ?? '')
  const isHost = hostIdIn(root?.meta.groups ?? []) === peer
  const denial = isHost ? undefined : grantsOfActor(runtime).check(peer, 'see')
  if (denial !== undefined) throw denial
  return replicaState.of(runtime)
}
