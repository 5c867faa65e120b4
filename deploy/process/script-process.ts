import type { ChildProcess, StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { hasSignals } from '../../node/system/platform.ts'
import { passOutput } from '../../nursery/process/actor-output.ts'
import { whyNotStarted } from '../../nursery/process/actor-process.ts'
import { closeWhenIdle } from '../../nursery/process/process-carrier.ts'
import { scaled, SCRIPT_GRACE_MS } from '../waits.ts'
import { projectFolder } from './instance-environment.ts'
import { LastOutput } from './last-output.ts'
import { spawnGroup } from './process-group.ts'
import type { ReleaseContext } from './release-context.ts'

/** Scripts use the descriptors up to 9 as they like. Text on the channel would be an uncaught error in the root. */
const CHANNEL_FD = 23

/** A shell that runs a script of a deployed folder, and all that it starts. */
export class ScriptProcess {
  readonly child: ChildProcess
  readonly lastOutput = new LastOutput()
  /** Says how it ended, once its helpers are gone and its output is read. Never rejects. */
  readonly ended: Promise<string>
  readonly #context: ReleaseContext
  readonly #group: ReturnType<typeof spawnGroup>
  #whyKilled: string | undefined

  /** @param hasChannel whether it gets an IPC channel, for the preload */
  constructor(context: ReleaseContext, script: string, env: NodeJS.ProcessEnv, hasChannel: boolean) {
    this.#context = context
    this.#group = spawnGroup(script, [], {
      shell: true,
      cwd: projectFolder(context),
      env,
      stdio: stdioOf(hasChannel),
    })
    this.child = this.#group.child
    this.ended = this.#untilEnded()
  }

  kill(why: string): void {
    this.#whyKilled ??= why
    this.#group.signalAll('SIGKILL')
  }

  /** @param whom who gets SIGTERM. A program stops its own helpers, but a shell passes no signal to its commands. */
  async stop(whom: 'program' | 'all'): Promise<void> {
    if (whom === 'program' && hasSignals) this.child.kill('SIGTERM')
    else this.#group.signalAll('SIGTERM')
    const graceMs = scaled(SCRIPT_GRACE_MS)
    if ((await waitAtMost(graceMs, this.ended)) !== undefined) return
    const { name, note } = this.#context
    note(`a process of ${name} was killed, because it had not exited ${graceMs} ms after SIGTERM`)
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
