// The mesh's profile, as another machine last told it. The file is only a cache, so nothing here throws.
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import { isProfileName, type ProfileName } from '../records/profile.ts'

/** Maximum size of the file. @limit Internal */
const MAX_PROFILE_FILE_BYTES = 64

export async function readKeptProfile(path: string): Promise<ProfileName | undefined> {
  try {
    const name = new TextDecoder().decode(await readPrivateFile(path, MAX_PROFILE_FILE_BYTES)).trim()
    return isProfileName(name) ? name : undefined
  } catch (error) {
    areaLog('discovery').debug(`${path} cannot be read: ${describeError(error)}`)
    return undefined
  }
}

export async function keepProfile(path: string, profile: ProfileName): Promise<void> {
  if (profile === (await readKeptProfile(path))) return
  try {
    await replacePrivateFile(path, `${profile}\n`)
  } catch (error) {
    areaLog('discovery').debug(`the mesh's profile could not be saved: ${describeError(error)}`)
  }
}
