import type { Rendezvous } from '../../discovery/rendezvous/rendezvous.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { Handover } from '../../nursery/runtime/handover.ts'
import type { Teardown } from '../../nursery/runtime/teardown.ts'

/** How long a starting root waits for a draining one that has its identity or another lock. @limit Internal */
const PREVIOUS_VERSION_MS = 300_000

/** Waits for the end of a draining root that has the same name and one of these locks. */
export async function awaitPreviousVersion(
  rendezvous: Rendezvous,
  name: string,
  locks: readonly string[],
  teardown: Teardown,
  scope: CancelScope,
): Promise<Handover[]> {
  // Any user can listen on a handover's socket, so only a registered root gets the long wait.
  const isRegistered = (await rendezvous.entries()).some((entry) => entry.name === name)
  const take = async (lock: string): Promise<Handover> => {
    const resource = JSON.stringify([rendezvous.folders[0], name, lock])
    const onWait = (): void =>
      areaLog('nursery').warn(`waiting until the previous '${name}' has stopped, because it has the ${lock}`)
    return await Handover.take(
      resource,
      teardown,
      isRegistered ? { ms: PREVIOUS_VERSION_MS, onWait, scope } : { scope },
    )
  }
  return await Promise.all(locks.map(take))
}
