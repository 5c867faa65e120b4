import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { WARM_ACTORS } from '../../nursery/process/warm-pool.ts'
import { eventually } from './eventually.ts'

/** Waits until `count` warm processes are idle. Before that, a warm start would fall back to a new process. */
export async function warmedUp(count = WARM_ACTORS): Promise<void> {
  const { carriers } = currentRuntime()
  await eventually(`${count} processes wait for their names`, () => carriers.pool?.waiting === count, 20_000)
}
