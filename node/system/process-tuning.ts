import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads'
import { readEnvSwitch } from '../input/environment.ts'

/** Environment variables for the optimisations that affect the whole process. Each takes `on` or `off`. */
type Tuning = 'GREENROOM_BUSY_POLL' | 'GREENROOM_EARLY_GC'

/** Thread actors inherit the count from the thread that starts them. */
const OWNERS = 'greenroom: process owners'

let owners = (getEnvironmentData(OWNERS) as number | undefined) ?? 0

/**
 * Declares that the process exists to be an actor, as under `run` and in child processes. A service that calls `joinMesh`
 * keeps its process to itself. Returns a function that ends the declaration.
 */
export function ownProcess(): () => void {
  setEnvironmentData(OWNERS, ++owners)
  return () => setEnvironmentData(OWNERS, --owners)
}

/** Whether an optimisation applies. Unless its variable is set, it applies only in a process that greenroom owns. */
export function isTuned(variable: Tuning): boolean {
  const asked = readEnvSwitch(variable)
  return asked === 'on' || (asked !== 'off' && owners > 0)
}
