// What a machine remembers of its mesh, one line a file. A root starts without them, so nothing here throws.
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import { MAX_TERM_OFFSET } from '../core/state/term-offset.ts'
import { isProfileName, type ProfileName } from '../records/profile.ts'

/** Maximum size of such a file. @limit Internal */
const MAX_KEPT_VALUE_BYTES = 64

/** The mesh's profile, as another machine last told it. */
export async function readKeptProfile(path: string): Promise<ProfileName | undefined> {
  const name = await readLine(path)
  return isProfileName(name) ? name : undefined
}

export async function keepProfile(path: string, profile: ProfileName): Promise<void> {
  if (profile !== (await readKeptProfile(path))) await writeLine(path, profile)
}

/** The highest term offset that a root of this machine has seen, or 0. */
export async function readKeptOffset(path: string): Promise<number> {
  const offset = Number(await readLine(path))
  return Number.isInteger(offset) && offset <= MAX_TERM_OFFSET ? offset : 0
}

export async function keepOffset(path: string, offset: number): Promise<void> {
  if (offset > (await readKeptOffset(path))) await writeLine(path, String(offset))
}

/** Whether a root of this machine has ever met one of another. */
export async function readHasMet(path: string): Promise<boolean> {
  return (await readLine(path)) !== ''
}

export async function keepHasMet(path: string): Promise<void> {
  if (!(await readHasMet(path))) await writeLine(path, 'yes')
}

async function readLine(path: string): Promise<string> {
  try {
    return new TextDecoder().decode(await readPrivateFile(path, MAX_KEPT_VALUE_BYTES)).trim()
  } catch (error) {
    areaLog('discovery').debug(`${path} cannot be read: ${describeError(error)}`)
    return ''
  }
}

async function writeLine(path: string, line: string): Promise<void> {
  try {
    await replacePrivateFile(path, `${line}\n`)
  } catch (error) {
    areaLog('discovery').debug(`${path} could not be saved: ${describeError(error)}`)
  }
}
