// One call of `runProcess`.
import type { ChildProcess } from 'node:child_process'
import { closeSync, existsSync, openSync, readSync, statSync } from 'node:fs'
import { basename, delimiter, resolve } from 'node:path'
import type { Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { areaLog } from '../../node/actor/log.ts'
import { visible } from '../../node/actor/safe-text.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, InvalidArgument, ProcessFailed } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import {
  type Checked,
  type OptionType,
  type OptionTypes,
  readOptions,
  showGiven,
} from '../../node/input/read-options.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { withNamedWait } from '../../node/scopes/waits.ts'
import { environment } from '../../nursery/process/environment.ts'
import { type ProcessGroup, spawnGroup } from './process-group.ts'
import { OutputReader } from './program-output.ts'
import { ProgramPipes } from './program-pipes.ts'
import type { ProcessOutput, RunProcessOptions } from './run-process-types.ts'

/** The default `graceMs` of `runProcess`. @limit Option */
const PROCESS_GRACE_MS = 2_000
/** A process that has escaped the group may keep a pipe open. After a failure or a cancel, this much silence closes it. */
const PIPE_SILENCE_MS = 1_000

const destination: OptionType<NonNullable<RunProcessOptions['stdout']>> = (given, path) => {
  if (typeof given === 'function' || typeof (given as Writable | null)?.write === 'function') return given as Writable
  throw new InvalidArgument(`${path} must be a function or a Writable, such as process.stdout, got ${showGiven(given)}`)
}

const OPTIONS: OptionTypes<RunProcessOptions> = {
  input: (given, path) => {
    if (typeof given === 'string' || given instanceof Uint8Array || Symbol.asyncIterator in Object(given))
      return given as string
    throw new InvalidArgument(`${path} must be a string, bytes or a stream of those, got ${showGiven(given)}`)
  },
  stdout: destination,
  stderr: destination,
  cwd: (given, path) => (given instanceof URL ? given : option.string()(given, path)),
  env: (given, path) => option.record(given, path) as RunProcessOptions['env'],
  graceMs: option.milliseconds(0),
}

/** Linux reads no more of a script's first line. */
const FIRST_LINE_BYTES = 256
const SHELLS = new Set(['sh', 'bash', 'dash', 'ash', 'ksh', 'zsh'])

export class Program {
  readonly #command: string
  readonly #args: readonly string[]
  readonly #options: Checked<RunProcessOptions>
  readonly #spawn: typeof spawnGroup
  readonly #pipes: ProgramPipes
  /** The first failure of its input or output. */
  #failure: { readonly error: unknown } | undefined

  /** @throws InvalidArgument */
  constructor(
    command: string,
    args: readonly unknown[],
    options: RunProcessOptions,
    spawn: typeof spawnGroup = spawnGroup,
  ) {
    if (typeof command !== 'string' || command === '')
      throw new InvalidArgument(`runProcess takes a program such as 'ffmpeg', got ${showGiven(command)}`)
    if (!Array.isArray(args) || !args.every((arg) => typeof arg === 'string' || Number.isFinite(arg)))
      throw new InvalidArgument(`runProcess takes a list of strings after the program, got ${showGiven(args)}`)
    this.#command = command
    this.#spawn = spawn
    this.#args = args.map(String)
    this.#options = readOptions('runProcess', options, OPTIONS)
    this.#pipes = new ProgramPipes(this.#options.input !== undefined)
  }

  async run(): Promise<ProcessOutput> {
    const outer = currentScope()
    await outer.checkpoint()
    const scope = new CancelScope(outer)
    try {
      return await withNamedWait(
        `running ${this.#command}`,
        async () => await scope.run(() => this.#runIn(scope, outer)),
      )
    } finally {
      scope.cancel('the program has ended')
      scope.close()
      await this.#pipes.close()
    }
  }

  async #runIn(scope: CancelScope, outer: CancelScope): Promise<ProcessOutput> {
    await this.#pipes.open()
    await outer.checkpoint()
    const group = await this.#start()
    const { child } = group
    const stdin = this.#pipes.attach(child)
    const fail = (error: unknown): void => {
      if (!scope.cancelled) this.#failure = { error }
      scope.cancel('the input or output of the program has failed')
    }
    const stdout = new OutputReader(child.stdout!, 'stdout', this.#options.stdout)
    const stderr = new OutputReader(child.stderr!, 'stderr', this.#options.stderr)
    const reading = Promise.all([stdout.read(scope).catch(fail), stderr.read(scope).catch(fail)])
    // The program need not read all its input, so nothing waits for this.
    if (stdin !== undefined) writeInput(stdin, this.#options.input!).catch(fail)

    await this.#untilEnded(group, scope)
    stdin?.destroy()
    while ((await waitAtMost(PIPE_SILENCE_MS, reading)) === undefined)
      for (const reader of [stdout, stderr]) reader.closeIfSilent(PIPE_SILENCE_MS)
    if (child.exitCode === 0 && !scope.cancelled) await OutputReader.endAll([stdout, stderr], scope).catch(fail)

    if (this.#failure !== undefined) throw this.#failure.error
    await outer.finalCheckpoint()
    if (child.exitCode !== 0) throw this.#exitError(child, stdout.last + stderr.last)
    return { stdout: stdout.text, stderr: stderr.text }
  }

  async #start(): Promise<ProcessGroup> {
    const { cwd, env } = this.#options
    const warn = (text: string): void => areaLog('deploy').warn(`${this.#command} ${text}`)
    const options = { cwd, stdio: this.#pipes.stdio, helpers: { waitMs: Infinity, warn } }
    let group: ProcessGroup | undefined
    try {
      group = this.#spawn(this.#command, this.#args, { ...options, env: { ...environment(), ...env } })
      const { child } = group
      // A restart cancels the caller too, so it would see no error.
      child.once('exit', (_code, signal) => {
        if (signal === 'SIGUSR2') warn('was killed by SIGUSR2. If nodemon has sent it, give nodemon --signal SIGTERM')
      })
      await new Promise((resolve, reject) => child.once('spawn', resolve).on('error', reject))
      return group
    } catch (cause) {
      await group?.ended
      const message = `${showGiven(this.#command)} could not be started: ${this.#explainStart(cause)}`
      throw new ProcessFailed(message, { exitCode: null, signal: null, output: '' }, { cause })
    }
  }

  async #untilEnded({ ended, signalAll }: ProcessGroup, scope: CancelScope): Promise<void> {
    // Only a cancel rejects it, which the caller reports.
    await untilCancelled(scope, ended).catch(() => {})
    if (!scope.cancelled) return
    signalAll('SIGTERM')
    await waitAtMost(this.#options.graceMs ?? PROCESS_GRACE_MS, ended)
    signalAll('SIGKILL')
    await ended
  }

  #explainStart(error: unknown): string {
    const { cwd } = this.#options
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EACCES') return 'it may not be run (EACCES): give it the right with chmod +x, or name its interpreter'
    if (code !== 'ENOENT') return describeError(error)
    if (cwd !== undefined && !existsSync(cwd)) return `the directory ${String(cwd)} does not exist: correct 'cwd'`
    const fault = findScriptFault(this.#command, [], this.#options)
    if (fault !== undefined) return fault
    if (/\s/.test(this.#command))
      return "it was not found. There is no shell, so list the arguments, as in ('ls', ['-l'])"
    return 'it was not found: install it, or give its whole path'
  }

  /** The arguments are left out, because they may hold a secret. */
  #exitError({ exitCode, signalCode: signal }: ChildProcess, output: string): ProcessFailed {
    const how = signal === null ? `exited with code ${exitCode}` : `was ended by ${signal}`
    const shown = output === '' ? '' : `, after this output:\n${output.trimEnd().replace(/^/gm, '  ')}`
    const fault = findScriptFault(this.#command, this.#args, this.#options)
    const hint = fault === undefined ? '' : ` (${fault})`
    return new ProcessFailed(`${this.#command} ${how}${hint}${shown}`, { exitCode, signal, output })
  }
}

/** @throws only the error of the input itself */
async function writeInput(stdin: Writable, input: NonNullable<RunProcessOptions['input']>): Promise<void> {
  // A program may close its input at any time. Its exit code says whether that was a failure.
  stdin.on('error', () => {})
  const chunks = typeof input === 'string' || input instanceof Uint8Array ? [input] : input
  for await (const chunk of chunks) {
    const error = await new Promise((resolve) => void stdin.write(chunk, resolve))
    if (error) return
  }
  stdin.end()
}

/**
 * What is wrong with the script that a failed command names, with the cure. The system only says that something was not
 * found. Undefined if nothing is wrong, or the command is no script.
 */
function findScriptFault(
  command: string,
  args: readonly string[],
  { cwd = '.', env }: RunProcessOptions,
): string | undefined {
  try {
    const folder = cwd instanceof URL ? fileURLToPath(cwd) : cwd
    if (SHELLS.has(basename(command))) {
      const file = resolve(folder, args.find((arg) => !arg.startsWith('-')) ?? '')
      return firstLineOf(file).endsWith('\r') ? describeCrlf(file) : undefined
    }
    const searched = command.includes('/') ? [''] : (env?.['PATH'] ?? process.env['PATH'] ?? '').split(delimiter)
    const file = searched.map((one) => resolve(folder, one, command)).find(existsSync)
    return file && faultOfFirstLine(file)
  } catch {
    // It is no file that this user can read. The failure is reported without this hint.
    return undefined
  }
}

function faultOfFirstLine(file: string): string | undefined {
  const line = firstLineOf(file)
  const interpreter = /^#!\s*(\/\S+)/.exec(line)?.[1]
  if (interpreter === undefined) return undefined
  if (line.endsWith('\r')) return describeCrlf(file)
  if (existsSync(interpreter)) return undefined
  return visible(`the interpreter ${interpreter} is missing: install it, or correct the first line of ${file}`)
}

function describeCrlf(file: string): string {
  return `the script ${visible(file)} has Windows line ends (CRLF): save it with LF`
}

function firstLineOf(file: string): string {
  // To read a pipe or a terminal would block.
  if (!statSync(file).isFile()) return ''
  const bytes = Buffer.alloc(FIRST_LINE_BYTES)
  const fd = openSync(file, 'r')
  try {
    return bytes.toString('utf8', 0, readSync(fd, bytes)).split('\n')[0]!
  } finally {
    closeSync(fd)
  }
}
