// nodemon restarts a program with SIGUSR2. It sets no variable, so only the program's ancestors show that it runs.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { hasSignals } from '../../node/system/platform.ts'

/** Shells, npm and loaders may run between nodemon and the program. @limit Internal */
const MAX_ANCESTORS = 8
const PS_MS = 5_000
/** The bare name could be the command of a sibling, as in `concurrently`. */
const NODEMON = /\/\.?bin\/+nodemon(\.js)?( |$)/

/** Whether nodemon restarts this process with SIGUSR2. Call it at the start: that signal kills a shell between the two. */
export async function isRestartedBySigusr2(): Promise<boolean> {
  // nodemon either forks the program, or puts the project's commands first in its PATH.
  if (!hasSignals || (process.send === undefined && !process.env['PATH']?.includes('node_modules/.bin'))) return false
  let pid = process.ppid
  try {
    for (let depth = 0; depth < MAX_ANCESTORS && pid > 0; depth++) {
      const { parent, command } = await readProcess(pid)
      if (NODEMON.test(command)) return (configuredSignal(command) ?? 'SIGUSR2') === 'SIGUSR2'
      pid = parent
    }
  } catch {
    // The ancestor has exited, or the system hides it.
  }
  return false
}

async function readProcess(pid: number): Promise<{ readonly parent: number; readonly command: string }> {
  if (process.platform === 'linux') {
    const [, parent] = /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
    return { parent: Number(parent), command: readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ') }
  }
  const args = ['-ww', '-o', 'ppid=', '-o', 'command=', '-p', String(pid)]
  const { stdout } = await promisify(execFile)('/bin/ps', args, { timeout: PS_MS })
  return { parent: Number.parseInt(stdout, 10), command: stdout.trim() }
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
