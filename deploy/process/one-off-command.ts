// Runs the command of `greenroom exec`.
import { spawnSync, type SpawnOptions } from 'node:child_process'
import { convertProcessSignalToExitCode } from 'node:util'
import { PassThrough, Writable } from 'node:stream'
import { ProcessFailed } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { hasSignals } from '../../node/system/platform.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
import type { ExecEvent, ExecRequest, Terminal } from '../records/exec-request.ts'
import { commandEnvironment, projectFolder } from './instance-environment.ts'
import { type ProcessGroup, spawnGroup } from '../../patterns/program/process-group.ts'
import { Program } from '../../patterns/program/program.ts'
import type { ReleaseContext } from './release-context.ts'
import { shellFor } from './script-shell.ts'

/** Pieces of output that wait for a slow caller. Then the command waits too. @limit Internal */
const MAX_WAITING_PIECES = 4

/** A command in the working copy of a release. */
export class OneOffCommand {
  /** Resolves when it and its helpers are gone. Never rejects. */
  readonly ended: Promise<unknown>
  readonly #context: ReleaseContext
  readonly #terminal: Terminal | undefined
  readonly #output = new PassThrough({ objectMode: true, highWaterMark: MAX_WAITING_PIECES })
  readonly #exitCode: Promise<number>
  #group: ProcessGroup | undefined

  /** Starts it. @param scope its cancel ends the command */
  constructor(context: ReleaseContext, request: ExecRequest, input: AsyncIterable<Uint8Array>, scope: CancelScope) {
    this.#context = context
    this.#terminal = request.terminal !== undefined && canMakeTerminal() ? request.terminal : undefined
    this.#exitCode = scope.run(async () => await this.#run(scriptOf(request.words), input))
    // `events` throws the error.
    this.ended = this.#exitCode.catch(() => {}).finally(() => this.#output.end())
  }

  /** @throws Cancelled, or ProcessFailed if not even its shell starts */
  async *events(): AsyncGenerator<ExecEvent> {
    yield { type: 'started', hasTerminal: this.#terminal !== undefined }
    yield* this.#output as AsyncIterable<ExecEvent>
    yield { type: 'exited', code: await this.#exitCode }
  }

  /** As Ctrl-C in a terminal does, it reaches the helpers too. */
  interrupt(): void {
    this.#group?.signalAll('SIGINT')
  }

  /** Returns the exit code, as a shell reports it. */
  async #run(script: string, input: AsyncIterable<Uint8Array>): Promise<number> {
    const options = { input, stdout: this.#writer(1), stderr: this.#writer(2), cwd: projectFolder(this.#context) }
    try {
      await new Program('sh', [], options, (_command, _args, given) => this.#spawn(script, given)).run()
      return 0
    } catch (error) {
      if (!(error instanceof ProcessFailed) || (error.exitCode ?? error.signal) === null) throw error
      return error.exitCode ?? convertProcessSignalToExitCode(error.signal as NodeJS.Signals)
    }
  }

  #spawn(script: string, { cwd, stdio }: SpawnOptions): ProcessGroup {
    const terminal = this.#terminal
    const shell = shellFor(this.#context.variables)
    const env = commandEnvironment(this.#context)
    if (terminal !== undefined) Object.assign(env, { SHELL: shell.shell, TERM: terminal.type })
    const source = terminal === undefined ? withTraps(script) : inTerminal(script, terminal)
    const warn = (text: string): void =>
      void this.#writer(2).write(`warning: the command ${text}${terminal === undefined ? '' : '\r'}\n`)
    this.#group = spawnGroup(source, [], { ...shell, cwd, env, stdio, helpers: { waitMs: Infinity, warn } })
    return this.#group
  }

  #writer(fd: 1 | 2): Writable {
    const write = (bytes: Buffer, _encoding: string, done: () => void): void =>
      void this.#output.write({ type: 'output', fd, bytes } satisfies ExecEvent, done)
    return new Writable({ write })
  }
}

/** A single word is a script, as in `exec shop -- 'ls | wc -l'`. Several are a program and its arguments. */
function scriptOf(words: readonly string[]): string {
  if (words.length === 1) return words[0]!
  return words.map(hasSignals ? shellQuote : (word) => `"${word}"`).join(' ')
}

/** With the traps, the shell waits while the program handles a signal, and then reports its exit code. */
function withTraps(script: string): string {
  return hasSignals ? `trap : INT TERM; eval ${shellQuote(script)}` : script
}

/** Node cannot make a pseudo-terminal, but `script` of util-linux can, and nearly every Linux has that. */
function inTerminal(script: string, { columns, rows }: Terminal): string {
  return `exec script -qefc ${shellQuote(`trap : INT; stty cols ${columns} rows ${rows}; ${script}`)} /dev/null`
}

function canMakeTerminal(): boolean {
  return process.platform === 'linux' && spawnSync('script', ['--version'], { stdio: 'ignore' }).status === 0
}
