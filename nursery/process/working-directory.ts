import { accessSync, constants, existsSync, realpathSync } from 'node:fs'
import { dirname, isAbsolute, parse, resolve } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'

const directoryAtImport = workingDirectory()
let hasWarned = false

/** This process's working directory, or `undefined` if it was removed. */
export function workingDirectory(): string | undefined {
  try {
    // process.cwd() is cached, and misses a rename or a removal. Windows allows neither.
    return process.platform === 'win32' ? process.cwd() : realpathSync.native('.')
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? undefined : process.cwd()
  }
}

/**
 * The directory to spawn a child process in, or `undefined` to inherit the current one.
 *
 * Node resolves options such as `--import ./setup.js` against the directory that a process starts in. A child that inherits
 * such options therefore starts where this program did, and changes directory afterwards.
 *
 * @param relativeFiles the relative paths and package names in the inherited options
 */
export function spawnDirectory(relativeFiles: readonly string[]): string | undefined {
  const current = workingDirectory()
  if (current !== undefined && (relativeFiles.length === 0 || !canEnter(current))) return undefined
  // The shell's PWD helps when the program changed directory before it imported greenroom.
  const origins = [directoryAtImport, process.env['PWD']].filter(canEnter)
  const hasFiles = (directory: string): boolean =>
    relativeFiles.every((file) => !file.startsWith('.') || existsSync(resolve(directory, file)))
  const origin = origins.find(hasFiles) ?? origins[0]
  if (current !== undefined) return origin
  // Node cannot start a thread in a removed directory, and every child needs one for its orphan guard.
  const program = dirname(process.argv[1] ?? '')
  const fallback = origin ?? (canEnter(program) ? program : parse(process.execPath).root)
  if (!hasWarned) areaLog('nursery').warn(`the working directory was removed, so new actors run in ${fallback}`)
  hasWarned = true
  return fallback
}

function canEnter(directory: string | undefined): directory is string {
  if (directory === undefined || !isAbsolute(directory)) return false
  try {
    accessSync(directory, constants.X_OK)
    return true
  } catch {
    return false
  }
}
