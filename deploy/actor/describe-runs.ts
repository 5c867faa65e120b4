// Runs in a deployed replica, and answers its host's check of the open runs.
import { kinds } from '../../durable/kind/kind.ts'
import { replicaState } from '../../durable/replica/replica-state.ts'
import { versionOf } from '../../durable/workflow/run.ts'
import type { Runs } from '../../durable/workflow/runs.ts'
import { sampleOpenRuns } from '../../durable/workflow/trial-sample.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

export function trialWarning(runtime: ActorRuntime): string | null {
  return runsOf(runtime)?.trialWarning ?? null
}

/** The highest format among a sample of a workflow's open runs. @throws InvalidArgument, StoreFailed */
export async function newestRunFormat(runtime: ActorRuntime, workflow: string): Promise<number> {
  const finder = runsOf(runtime)?.finder
  const kind = kinds.get(workflow)
  if (kind === undefined || finder?.workflows.includes(kind) !== true)
    throw new InvalidArgument(`${runtime.self.name} does not serve the workflow '${workflow}'`)
  let format = 0
  for await (const { run } of sampleOpenRuns((query) => finder.find(kind, query)))
    format = Math.max(format, versionOf(run))
  return format
}

function runsOf(runtime: ActorRuntime): Runs | undefined {
  return replicaState.of(runtime)?.runs
}
