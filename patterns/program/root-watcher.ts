import { type ChildProcess, spawn } from 'node:child_process'
import { dirname, extname, join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { threadEnvironment } from '../../node/system/platform.ts'
import { findBootFile } from '../../nursery/process/child-entry.ts'

/**
 * The last `read` returns when the kernel closes the dead parent's end of the pipe. If Node then fails, as when greenroom
 * was uninstalled, the shell at least kills the process group. The trap is for service managers and nodemon, which signal
 * every process.
 */
const SCRIPT = [
  'trap "" HUP INT TERM USR2',
  'read -r pid started || exit',
  'read -r program',
  'read -r nothing',
  'test -f "$program" && "$1" "$program" "$2" $pid $started || kill -s KILL -- -$pid',
].join('; ')

let hasWarned = false

/**
 * A process that ends a program and its helpers if their parent, this process, dies, however that happens.
 *
 * It waits as a shell, which needs under 2 MB where Node needs 40 MB. It has a session of its own, so that it survives a
 * signal to the process group of the parent or of the program.
 */
export class RootWatcher {
  readonly #shell: ChildProcess | undefined
  readonly #closed: Promise<unknown> | undefined

  constructor(marker: string) {
    try {
      const shell = spawn('/bin/sh', ['-c', SCRIPT, 'greenroom-watcher', process.execPath, marker], {
        detached: true,
        stdio: ['pipe', 'ignore', 'ignore'],
        env: threadEnvironment(),
        cwd: '/',
      })
      shell.on('error', warnUnwatched)
      if (shell.pid === undefined) return
      shell.stdin.on('error', warnUnwatched)
      this.#shell = shell
      this.#closed = new Promise((resolve) => shell.once('close', resolve))
    } catch (error) {
      warnUnwatched(error)
    }
  }

  /** Names the program's process. Call it once. */
  async guard(pid: number, startedAt: number | undefined): Promise<void> {
    this.#shell?.stdin?.write(`${pid} ${startedAt ?? ''}\n`)
    const program = await findProgram()
    this.#shell?.stdin?.write(`${program}\n`)
  }

  /** Ends the watcher alone, and waits for its exit. */
  async stop(): Promise<void> {
    this.#shell?.kill('SIGKILL')
    await this.#closed
  }
}

async function findProgram(): Promise<string> {
  const extension = extname(import.meta.url)
  // In the bundle this code may be in any chunk, but every module also has a file of its own.
  const boot = extension === '.mjs' ? await findBootFile() : undefined
  const folder = boot === undefined ? import.meta.dirname : join(dirname(boot), 'patterns', 'program')
  return join(folder, `end-orphans${extension}`)
}

function warnUnwatched(error: unknown): void {
  if (hasWarned) return
  hasWarned = true
  areaLog('deploy').warn(
    `if this process is killed, the programs that it has started may keep running, because /bin/sh cannot watch it: ${describeError(error)}`,
  )
}
