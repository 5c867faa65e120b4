import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { WARM_ACTORS } from '../../nursery/process/warm-pool.ts'
import { eventually } from './eventually.ts'

/** Resolves when so many processes wait for their names: a test of warm actors would start cold ones before. */
export async function warmedUp(count = WARM_ACTORS): Promise<void> {
  const { carriers } = currentRuntime()
  await eventually(`${count} processes wait for their names`, () => carriers.waiting === count, 20_000)
}
