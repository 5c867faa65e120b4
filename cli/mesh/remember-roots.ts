import { failAfter, observeMesh } from '../../index.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'

/** How long a machine that has just joined waits for the addresses of the other roots, in milliseconds. */
const LIST_ROOTS_MS = 3_000

/** Lists the members, which saves the roots' addresses. If that fails, the machine's next command saves them. */
export async function rememberRoots(mesh: string): Promise<void> {
  try {
    await failAfter(LIST_ROOTS_MS, async () => {
      // An empty `join` keeps GREENROOM_JOIN from being redeemed too.
      await using observer = await observeMesh({ mesh, join: [] })
      await observer.members()
    })
  } catch (error) {
    areaLog('discovery').info(`addresses of other roots could not be saved: ${describeError(error)}`)
  }
}
