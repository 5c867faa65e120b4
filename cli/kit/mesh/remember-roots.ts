import { readMesh } from '../../../discovery/admission/mesh-files.ts'
import { isProfileName } from '../../../discovery/records/profile.ts'
import { keepProfile } from '../../../discovery/seeds/kept-values.ts'
import { failAfter, observeMesh } from '../../../index.ts'
import { areaLog } from '../../../node/actor/log.ts'
import { describeError } from '../../../node/errors/errors.ts'

/** How long a machine that has joined waits for the addresses of the other roots, in milliseconds. */
const LIST_ROOTS_MS = 3_000

/** Saves the roots' addresses and the mesh's profile. If that fails, the machine's next program saves them. */
export async function rememberRoots(mesh: string): Promise<void> {
  try {
    await failAfter(LIST_ROOTS_MS, async () => {
      // An empty `join` keeps GREENROOM_JOIN from being redeemed too.
      await using observer = await observeMesh({ mesh, join: [] })
      // Listing the members saves the addresses.
      const [{ profile }] = await Promise.all([observer.snapshot({ limit: 0 }), observer.members()])
      const files = await readMesh(mesh)
      // A program of this machine may have answered, which speaks only for itself.
      if (files.roots.length === 0 && isProfileName(profile)) await keepProfile(files.profile, profile)
    })
  } catch (error) {
    areaLog('discovery').info(`addresses of other roots could not be saved: ${describeError(error)}`)
  }
}
