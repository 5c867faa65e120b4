// Hands the files of a run to vitest's process. They go through a file, since Windows limits a command line's length.
import { readFileSync, writeFileSync } from 'node:fs'
import type { Fingerprints } from './journal.ts'

const VARIABLE = 'GREENROOM_TEST_FILES'

/** Returns the variables with which another process finds the list. */
export function writeRunList(path: string, files: Fingerprints): NodeJS.ProcessEnv {
  writeFileSync(path, JSON.stringify(files))
  return { [VARIABLE]: path }
}

/** Returns undefined if vitest was started directly. */
export function readRunList(): Fingerprints | undefined {
  const path = process.env[VARIABLE]
  return path === undefined ? undefined : (JSON.parse(readFileSync(path, 'utf8')) as Fingerprints)
}
