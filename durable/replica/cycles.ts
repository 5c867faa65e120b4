// Finds calls of entities that wait for each other.
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { type CycleProbe, Probes } from '../../patterns/cycles/probes.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { ENTITY_PROBE } from '../kind/builtins.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { splitPath } from '../store/format.ts'
import { callCycle, type InvokedCall } from '../transaction/invocation.ts'

const actorProbes = new RuntimeState<Probes>()

/** Throws `CALL_CYCLE` once the entity that a nested call waits for turns out to wait for that call's chain. */
export async function findCycle(directory: ReplicaDirectory, { path, chain }: InvokedCall): Promise<never> {
  const caller = chain.at(-1)!
  await probesOf(directory).findCycle(caller, path)
  // The keys between these belong to other callers, so the error must not name them.
  throw callCycle([caller, path, undefined, caller])
}

export function probesOf(directory: ReplicaDirectory): Probes {
  return actorProbes.ensure(
    currentRuntime(),
    () => new Probes('store', async (probe) => await deliver(directory, probe)),
  )
}

async function deliver(directory: ReplicaDirectory, probe: CycleProbe): Promise<void> {
  const { kind, key } = splitPath(probe.to)
  const replica = directory.replicasOf(kind).choose(key)
  // Without a replica, no call holds the key.
  if (replica !== undefined) await ask(replica.portal, ENTITY_PROBE, probe)
}
