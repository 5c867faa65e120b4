// Finds the actors of a deployment that serve entities or workflows.
import { targetOf } from '../../discovery/records/actor-info.ts'
import { hostIdIn } from '../../discovery/records/instance-group.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { DEPLOYMENT_NAME } from '../builtins.ts'

/** How long a host waits for an instance to name its deployment. It then goes by the instance's own name. @limit Internal */
const DEPLOYMENT_NAME_MS = 2_000

export interface DeployedReplica {
  readonly record: ActorRecord
  readonly kinds: readonly string[]
  /** The replica itself, or its ancestor that the host has started. */
  readonly instance: ActorRecord
  readonly host: string
}

interface Found {
  readonly replicas: DeployedReplica[]
  /** Instances with another name, which have not said whose they are. */
  readonly unknown: ActorRecord[]
}

/** @param hosts the peer ids of those to look at */
export async function findDeployedReplicas(
  runtime: ActorRuntime,
  name: string,
  hosts: readonly string[],
): Promise<Found> {
  const candidates = [...runtime.discovery.state.registry.actors()]
    .flatMap((record) => asDeployedReplica(runtime, record) ?? [])
    .filter(({ host }) => hosts.includes(host))
  // A folder can choose the name of its root, and a file cannot.
  const askName = async (instance: ActorRecord): Promise<string | null> =>
    instance.parent === undefined ? await ask(runtime.rpc.portal(targetOf(instance)), DEPLOYMENT_NAME) : instance.name
  const answers = await askAll([...new Set(candidates.map(({ instance }) => instance))], askName, DEPLOYMENT_NAME_MS)
  const own = new Set(answers.filter(({ actor, value }) => (value ?? actor.name) === name).map(({ actor }) => actor))
  return {
    replicas: candidates.filter(({ instance }) => own.has(instance)),
    unknown: answers.filter(({ actor, silent }) => silent !== undefined && !own.has(actor)).map(({ actor }) => actor),
  }
}

/** Returns undefined for an actor that serves no kind, or that no host can have started. */
function asDeployedReplica({ discovery }: ActorRuntime, record: ActorRecord): DeployedReplica | undefined {
  const { registry } = discovery.state
  const kinds = record.modules.filter((module) => record.meta.groups?.includes(groupOfKind(module)))
  const root = registry.get(record.root)
  if (kinds.length === 0 || root === undefined) return undefined
  const host = hostIdIn(root.meta.groups ?? [])
  if (host !== undefined) return { record, kinds, instance: root, host }
  for (let actor: ActorRecord | undefined = record; actor?.parent !== undefined; actor = registry.get(actor.parent))
    if (actor.parent === root.peerId) return { record, kinds, instance: actor, host: root.peerId }
  return undefined
}
