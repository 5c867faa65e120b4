// nodemon restarts a program with SIGUSR2. It sets no variable, so only the program's ancestors show that it runs.
import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { hasSignals } from '../../node/system/platform.ts'
import { readProcess } from './read-process.ts'

/** Shells, npm and loaders may run between nodemon and the program. @limit Internal */
const MAX_ANCESTORS = 8
/** The bare name could be the command of a sibling, as in `concurrently`. */
const NODEMON = /\/\.?bin\/+nodemon(\.js)?( |$)/

/** Whether nodemon restarts this process with SIGUSR2. Call it at the start: that signal kills a shell between the two. */
export async function isRestartedBySigusr2(): Promise<boolean> {
  // nodemon either forks the program, or puts the project's commands first in its PATH.
  if (!hasSignals || (process.send === undefined && !process.env['PATH']?.includes('node_modules/.bin'))) return false
  let pid = process.ppid
  for (let depth = 0; depth < MAX_ANCESTORS && pid > 0; depth++) {
    const ancestor = await readProcess(pid)
    if (ancestor === undefined) break
    if (NODEMON.test(ancestor.command)) return (configuredSignal(ancestor.command) ?? 'SIGUSR2') === 'SIGUSR2'
    pid = ancestor.parent
  }
  return false
}

/** Looks where nodemon does, in the same order. */
function configuredSignal(command: string): string | undefined {
  const given = / (?:--signal|-s) (SIG\w+)/.exec(command)?.[1]
  const file = / --config (\S+)/.exec(command)?.[1] ?? 'nodemon.json'
  const local = readConfig(file) ?? readConfig('package.json')?.nodemonConfig
  return given ?? local?.signal ?? readConfig(join(homedir(), 'nodemon.json'))?.signal
}

interface Config {
  readonly signal?: string
  readonly nodemonConfig?: Config
}

function readConfig(file: string): Config | undefined {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Config
  } catch {
    // The file is optional, and nodemon reports an invalid one.
    return undefined
  }
}
