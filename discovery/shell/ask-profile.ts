import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { failAfter } from '../../node/scopes/timeouts.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { LOOK } from './builtins.ts'
import { targetOf } from '../records/actor-info.ts'
import { isProfileName, type ProfileName } from '../records/profile.ts'
import type { ActorRecord } from '../records/record.ts'
import type { Discovery } from './discovery.ts'

/** How long a root waits for a root of 0.1.0 or 0.2.0 to report its profile. @limit Internal */
// It is asked again on its next link.
const ASK_PROFILE_MS = 60_000

/** Reads a root's profile from its snapshot, which every release serves to members. Undefined if that fails. */
export async function askProfile({ rpc, scope }: Discovery, root: ActorRecord): Promise<ProfileName | undefined> {
  const look = async (): Promise<{ profile?: unknown }> => await ask(rpc.portal(targetOf(root)), LOOK, { limit: 0 })
  try {
    const { profile } = await outsideScopes(() => scope.run(() => failAfter(ASK_PROFILE_MS, look)))
    return isProfileName(profile) ? profile : undefined
  } catch (error) {
    areaLog('discovery').debug(`'${root.name}' did not tell its profile: ${describeError(error)}`)
    return undefined
  }
}
