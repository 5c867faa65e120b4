import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { readVitalsOf } from '../../nursery/inspect/read-vitals.ts'
import { hasMeters } from '../../nursery/runtime/telemetry.ts'

/** Reports the actor's vitals to the program's metrics SDK, if one is registered. */
export async function measureActor(runtime: ActorRuntime): Promise<void> {
  if (!(await hasMeters())) return
  const { observeActor } = await import('../../telemetry/instruments.ts')
  runtime.atEnd(observeActor(async () => await readVitalsOf(runtime, 0)))
}
