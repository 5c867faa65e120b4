import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { describeError } from '../../node/errors/errors.ts'

/**
 * A warning if the store is a SQLite file that this user can neither open nor create. It opens nothing. It is no error,
 * because a root serves no entities itself, and the folder may be mounted or created before a replica starts.
 */
export function describeUnusableStore(url: string | undefined): string | undefined {
  if (url?.startsWith('sqlite:') !== true) return undefined
  const problem = problemOf(url.slice('sqlite:'.length))
  return problem && `the store ${url} ${problem}. Until then, no actor on this host can serve entities`
}

function problemOf(file: string): string | undefined {
  const folder = dirname(file)
  if (!existsSync(folder)) return `is in a missing folder: create ${folder}`
  try {
    if (!statSync(folder).isDirectory()) return `is not in a folder: correct the path, because ${folder} is a file`
    const found = statSync(file, { throwIfNoEntry: false })
    if (found?.isFile() === false) return 'is not a file: give the path of a file, such as sqlite:shop.db'
    // SQLite writes its journal beside the file.
    accessSync(folder, constants.W_OK)
    if (found !== undefined) accessSync(file, constants.W_OK)
    return undefined
  } catch (error) {
    return `cannot be written (${describeError(error)}): let this user write the file and its folder`
  }
}
