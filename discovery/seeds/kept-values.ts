// What a machine remembers of its mesh, one line a file. A root starts without them, so nothing here throws.
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import { MAX_TERM_OFFSET } from '../core/state/term-offset.ts'
import { isProfileName, type ProfileName } from '../records/profile.ts'

/** Maximum size of such a file. @limit Internal */
const MAX_KEPT_VALUE_BYTES = 128

/** The mesh's profile, as another machine last told it. */
export async function readKeptProfile(path: string): Promise<ProfileName | undefined> {
  const name = await readLine(path)
  return isProfileName(name) ? name : undefined
}

export async function keepProfile(path: string, profile: ProfileName): Promise<void> {
  if (profile !== (await readKeptProfile(path))) await writeLine([path], profile)
}

/** The highest term offset that a root of this machine has seen, or 0. */
export async function readKeptOffset(paths: readonly string[]): Promise<number> {
  const offsets = (await Promise.all(paths.map(readLine))).map(Number)
  return Math.max(0, ...offsets.filter((offset) => Number.isInteger(offset) && offset <= MAX_TERM_OFFSET))
}

export async function keepOffset(paths: readonly string[], offset: number): Promise<void> {
  if (offset > (await readKeptOffset(paths))) await writeLine(paths, String(offset))
}

/** Whether a root of this machine has met one of another, which may still be running. */
export async function readHasMet(paths: readonly string[]): Promise<boolean> {
  return (await Promise.all(paths.map(readLine))).includes('yes')
}

export async function keepHasMet(paths: readonly string[], hasMet: boolean): Promise<void> {
  if (hasMet === (await readHasMet(paths))) return
  if (hasMet) await writeLine(paths, 'yes')
  else for (const path of paths) await writeLine([path], 'no')
}

export async function readLine(path: string): Promise<string> {
  try {
    return new TextDecoder().decode(await readPrivateFile(path, MAX_KEPT_VALUE_BYTES)).trim()
  } catch (error) {
    areaLog('discovery').debug(`${path} cannot be read: ${describeError(error)}`)
    return ''
  }
}

/** Writes the first of the files that can be written. */
export async function writeLine([path, ...others]: readonly string[], line: string): Promise<void> {
  if (path === undefined) return
  try {
    await replacePrivateFile(path, `${line}\n`)
  } catch (error) {
    areaLog('discovery').debug(`${path} could not be saved: ${describeError(error)}`)
    await writeLine(others, line)
  }
}
