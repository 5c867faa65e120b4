// Real pipes for a program of `runProcess`, because Linux cannot open Node's sockets as /dev/stdin or /dev/stdout.
// Named pipes, which deployments use, will not do: to open one as /dev/stdin blocks for ever once the input has ended.
import { type ChildProcess, spawn, type StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, openSync } from 'node:fs'
import { Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { isMainThread } from 'node:worker_threads'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { hasProcFiles } from './proc-files.ts'

/** Node cannot make a pipe. This makes three, prints the pid that has them as 4, 5 and 6, and exits with its input. */
const MAKE_PIPES = `command -v cat >/dev/null || exit
hold() { read -r pid rest </proc/self/stat; echo "$pid"; read -r nothing <&3; }
{ : | { : | { : | hold 6<&0; } 5<&0; } 4<&0; } 3<&0`
const FIRST_PIPE_FD = 4

let hasWarned = false

/** The standard streams of one program. Where no pipes are needed or can be made, it leaves them to Node. */
export class ProgramPipes {
  /** The program's ends, by its descriptor. */
  readonly #fds = new Map<number, number>()
  /** This process's ends, by the program's descriptor. */
  readonly #streams = new Map<number, Readable | Writable>()
  readonly #shells: { readonly shell: ChildProcess; readonly exited: Promise<unknown> }[] = []
  readonly #hasInput: boolean

  constructor(hasInput: boolean) {
    this.#hasInput = hasInput
  }

  /** The option for `spawn`. Without input it has the null device, because `rg` and others would read an empty pipe. */
  get stdio(): StdioOptions {
    return [0, 1, 2].map((fd) => this.#fds.get(fd) ?? (fd === 0 && !this.#hasInput ? 'ignore' : 'pipe'))
  }

  /** Never rejects. */
  async open(): Promise<void> {
    if (!hasProcFiles()) return
    try {
      await this.#openAll()
    } catch (error) {
      await this.close()
      if (hasWarned) return
      hasWarned = true
      areaLog('deploy').warn(`programs cannot open /dev/stdout, because no pipe could be made: ${describeError(error)}`)
    }
  }

  /** Makes the pipes the `stdout` and `stderr` of a child that was spawned with them. Returns its input, if it has one. */
  attach(child: ChildProcess): Writable | undefined {
    this.#closeProgramEnds()
    if (this.#streams.size === 0) return child.stdin ?? undefined
    Object.assign(child, { stdout: this.#streams.get(1), stderr: this.#streams.get(2) })
    return this.#streams.get(0) as Writable | undefined
  }

  async close(): Promise<void> {
    this.#closeProgramEnds()
    for (const stream of this.#streams.values()) stream.destroy()
    this.#streams.clear()
    for (const { shell, exited } of this.#shells.splice(0)) {
      shell.kill('SIGKILL')
      await exited
    }
  }

  async #openAll(): Promise<void> {
    const { shell, exited } = await this.#startShell(MAKE_PIPES, ['pipe', 'pipe', 'ignore'])
    try {
      const pid = Number(String(await Promise.race([once(shell.stdout!, 'data'), exited])))
      if (!(pid > 0)) throw new Error("/bin/sh has ended early, or finds no 'cat'")
      for (const fd of this.#hasInput ? [0, 1, 2] : [1, 2]) {
        const path = `/proc/${pid}/fd/${FIRST_PIPE_FD + fd}`
        this.#fds.set(fd, openSync(path, fd === 0 ? constants.O_RDONLY : constants.O_WRONLY))
        this.#streams.set(fd, await this.#openStream(path, fd === 0))
      }
    } finally {
      shell.stdin!.destroy()
      await exited
    }
  }

  /** A thread goes through `cat`. At its end, Node would close a socket's descriptor again, when another file has it. */
  async #openStream(path: string, writable: boolean): Promise<Readable | Writable> {
    const fd = openSync(path, writable ? constants.O_WRONLY : constants.O_RDONLY)
    if (isMainThread) return new Socket({ fd, readable: !writable, writable })
    try {
      const { shell } = await this.#startShell('exec cat', writable ? ['pipe', fd, 'ignore'] : [fd, 'pipe', 'ignore'])
      return writable ? shell.stdin! : shell.stdout!
    } finally {
      closeSync(fd)
    }
  }

  /** The shell ignores the signals that a terminal or a service manager sends to all. It ends with its input. */
  async #startShell(script: string, stdio: StdioOptions): Promise<{ shell: ChildProcess; exited: Promise<void> }> {
    const env = { PATH: `/usr/bin:/bin:${process.env['PATH'] ?? ''}` }
    const shell = spawn('/bin/sh', ['-c', `trap "" HUP INT TERM; ${script}`], { stdio, env, cwd: '/' })
    const exited = new Promise<void>((resolve) => shell.once('exit', () => resolve()))
    await once(shell, 'spawn')
    this.#shells.push({ shell, exited })
    return { shell, exited }
  }

  #closeProgramEnds(): void {
    for (const fd of this.#fds.values()) closeSync(fd)
    this.#fds.clear()
  }
}
