import { type Nursery, openNursery, sleep } from '../../index.ts'
import type { TestActor } from '../../testing/index.ts'

/** Opens a nursery that lasts as long as a root of a test mesh. */
export async function holdNursery(root: TestActor): Promise<Nursery> {
  const opened = Promise.withResolvers<Nursery>()
  const hold = async (nursery: Nursery): Promise<void> => {
    opened.resolve(nursery)
    await sleep(3_600_000)
  }
  // It ends with the root's cancellation.
  root.act(async () => await openNursery(hold)).catch(opened.reject)
  return await opened.promise
}
