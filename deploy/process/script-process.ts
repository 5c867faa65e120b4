import type { ChildProcess, StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { stripVTControlCharacters } from 'node:util'
import { truncate } from '../../node/actor/safe-text.ts'
import { Ring } from '../../node/async/ring.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { hasSignals } from '../../node/system/platform.ts'
import { passOutput } from '../../nursery/process/actor-output.ts'
import { whyNotStarted } from '../../nursery/process/actor-process.ts'
import { closeWhenIdle } from '../../nursery/process/process-carrier.ts'
import { scaled, SCRIPT_GRACE_MS } from '../waits.ts'
import type { HelperPolicy } from '../../patterns/program/held-output.ts'
import { projectFolder } from './instance-environment.ts'
import { spawnWithPipes } from './output-pipes.ts'
import type { ProcessGroup } from '../../patterns/program/process-group.ts'
import type { ReleaseContext } from './release-context.ts'
import { shellFor } from './script-shell.ts'

/** Scripts use the descriptors up to 9 as they like. Text on the channel would be an uncaught error in the root. */
const CHANNEL_FD = 23

/** The last lines of stderr, and of stdout, that explain a folder's failure. */
const LAST_LINES = { 1: 5, 2: 25 } as const
/** Characters of one such line, and of all. The oldest are left out. */
const MAX_LAST_LINE = 600
const MAX_LAST_OUTPUT = 3_400
const FOREIGN_FRAME = /^\s+at (?:.*node_modules[\\/]|(?:.*[( ])?node:)/
const NOISE = /^\s*$|^Node\.js v\d/

interface ScriptOptions {
  /** Whether it gets an IPC channel, for the preload. */
  readonly hasChannel?: boolean
  /** Makes it wait for helpers that hold its output. */
  readonly helpers?: HelperPolicy
  /** Gets a copy of its output. */
  readonly onLines?: (lines: readonly string[]) => void
}

/** A shell that runs a script of a deployed folder, and all that it starts. */
export class ScriptProcess {
  readonly child: ChildProcess
  readonly lastOutput = new LastOutput()
  /** Says how it ended, once its helpers are gone and its output is read. Never rejects. */
  readonly ended: Promise<string>
  readonly #context: ReleaseContext
  readonly #group: ProcessGroup
  readonly #onLines: ScriptOptions['onLines']
  #whyKilled: string | undefined
  /** When it got SIGTERM, by `performance.now()`. */
  #terminatedAt: number | undefined

  constructor(context: ReleaseContext, script: string, env: NodeJS.ProcessEnv, options: ScriptOptions = {}) {
    this.#context = context
    this.#onLines = options.onLines
    this.#group = spawnWithPipes(script, [], {
      ...shellFor(context.variables),
      cwd: projectFolder(context),
      env,
      helpers: options.helpers,
      stdio: stdioOf(options.hasChannel === true),
    })
    this.child = this.#group.child
    this.ended = this.#untilEnded()
  }

  /** Whether it has left a process behind, which was then ended. */
  get hasEndedHelpers(): boolean {
    return this.#group.hasEndedHelpers?.() === true
  }

  kill(why: string): void {
    this.#whyKilled ??= why
    this.#group.signalAll('SIGKILL')
  }

  /**
   * Sends SIGTERM, unless that was done before.
   *
   * @param whom a program stops its own helpers, but a shell passes no signal to its commands
   */
  terminate(whom: 'program' | 'all'): void {
    if (this.#terminatedAt !== undefined) return
    this.#terminatedAt = performance.now()
    if (whom === 'program' && hasSignals) this.child.kill('SIGTERM')
    else this.#group.signalAll('SIGTERM')
  }

  /** Terminates it, and kills it if it has not exited {@link SCRIPT_GRACE_MS} from now. */
  async stop(whom: 'program' | 'all'): Promise<void> {
    this.terminate(whom)
    if ((await waitAtMost(scaled(SCRIPT_GRACE_MS), this.ended)) !== undefined) return
    const { name, note } = this.#context
    const seconds = Math.round((performance.now() - this.#terminatedAt!) / 1_000)
    const cure = 'exit when its work is done, or give a longer --drain'
    note(`a process of ${name} was killed, because it had not exited ${seconds} s after SIGTERM: ${cure}`)
    this.#group.signalAll('SIGKILL')
    await this.ended
  }

  async #untilEnded(): Promise<string> {
    const { child } = this
    if (child.pid === undefined) return whyNotStarted('process', (await once(child, 'error'))[0])
    const passed = this.#passOutput()
    await this.#group.ended
    for (const stream of [child.stdout, child.stderr]) closeWhenIdle(stream as Socket)
    await passed
    const how = child.signalCode === null ? `exited with code ${child.exitCode}` : `was killed by ${child.signalCode}`
    return this.#whyKilled ?? `its process ${how}`
  }

  async #passOutput(): Promise<void> {
    const { name, output, filter } = this.#context
    const keep = (fd: 1 | 2, lines: readonly string[]): void => {
      output.write(fd, lines)
      this.lastOutput.write(fd, lines)
      this.#onLines?.(lines)
    }
    await passOutput(name, 'prefix', this.child.stdout!, this.child.stderr!, keep, filter)
  }
}

function stdioOf(hasChannel: boolean): StdioOptions {
  const standard: StdioOptions = ['ignore', 'pipe', 'pipe']
  if (!hasChannel) return standard
  const unused = Array.from({ length: CHANNEL_FD - standard.length }, () => 'ignore' as const)
  return [...standard, ...unused, 'ipc']
}

/** The end of a process's output. Node prints an uncaught error to stderr, and many loggers print theirs to stdout. */
class LastOutput {
  readonly #lines = {
    1: new Ring<string>({ maxItems: LAST_LINES[1] }),
    2: new Ring<string>({ maxItems: LAST_LINES[2] }),
  }

  write(fd: 1 | 2, lines: readonly string[]): void {
    const last: string[] = []
    for (let at = lines.length - 1; at >= 0 && last.length < LAST_LINES[fd]; at--) {
      const text = truncate(lines[at]!, MAX_LAST_LINE)
      if (!FOREIGN_FRAME.test(text) && !NOISE.test(text)) last.unshift(text)
    }
    for (const text of last) this.#lines[fd].push(text)
  }

  /** Each line indented, and after a line break. */
  show(): string {
    let shown = ''
    for (const line of [...this.#lines[1].toArray(), ...this.#lines[2].toArray()].toReversed()) {
      const longer = `\n  ${stripVTControlCharacters(line).trimEnd()}${shown}`
      if (longer.length > MAX_LAST_OUTPUT) break
      shown = longer
    }
    return shown
  }
}
