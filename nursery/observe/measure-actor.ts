import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { readVitalsOf } from './read-vitals.ts'
import { hasMeters } from '../runtime/telemetry.ts'

/** Reports the actor's vitals to the program's metrics SDK, if one is registered. */
export async function measureActor(runtime: ActorRuntime): Promise<void> {
  if (!(await hasMeters())) return
  const { observeActor } = await import('../../telemetry/instruments.ts')
  runtime.atEnd(observeActor(async () => await readVitalsOf(runtime, 0)))
}
