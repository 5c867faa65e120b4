import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { areaLog } from '../../node/actor/log.ts'
import { hasSignals } from '../../node/system/platform.ts'
import { describeLeftHelpers, type HelperPolicy, untilOutputCloses } from './held-output.ts'
import { hasProcFiles, readStat } from './proc-files.ts'
import { MARKER_VARIABLE, ProcessTree } from './process-tree.ts'
import { RootWatcher } from './root-watcher.ts'

/** Between checks for helpers that are still handling SIGTERM. @limit Internal */
const GRACE_POLL_MS = 100

export interface GroupOptions extends SpawnOptions {
  /** Makes it wait for helpers that hold the child's `stdout` or `stderr`. Default: they are ended like any other. */
  readonly helpers?: HelperPolicy | undefined
}

/** A child process with its helpers: the processes that it starts, and their descendants. */
export interface ProcessGroup {
  readonly child: ChildProcess
  /**
   * Signals the child and its helpers. Does nothing once they are gone. After SIGTERM, the helpers may outlive the child
   * until the caller sends SIGKILL, because a shell or npm exits at once, while the real program still cleans up.
   */
  readonly signalAll: (signal: NodeJS.Signals) => void
  /** Resolves when the child has exited or has failed to start, and its helpers are gone. Never rejects. */
  readonly ended: Promise<void>
  /** Once it has ended: whether a helper had to be signalled, because it did not exit with the child. */
  readonly hasEndedHelpers?: () => boolean
}

/**
 * Like `spawn`, but the child's helpers end when it exits, and all of them end when this process dies.
 * The child leads a session of its own, so a terminal's signals do not reach it.
 *
 * @throws whatever `spawn` throws. Other failures are the child's `error` event, as usual.
 */
export function spawnGroup(command: string, args: readonly string[], options: GroupOptions): ProcessGroup {
  if (!hasSignals) return spawnInJob(command, args, options)
  const marker = randomUUID()
  const env = { ...(options.env ?? process.env), [MARKER_VARIABLE]: marker }
  // The watcher starts first, so that the child does not run without one.
  const watcher = new RootWatcher(marker)
  let child: ChildProcess
  try {
    child = spawn(command, args, { ...options, env, detached: true })
  } catch (error) {
    void watcher.stop()
    throw error
  }
  if (child.pid === undefined) return { child, signalAll: () => {}, ended: watcher.stop() }

  const startedAt = startTimeOf(child.pid)
  const tree = new ProcessTree(child.pid, startedAt, marker)
  void watcher.guard(child.pid, startedAt)
  return new RunningGroup(child, tree, watcher, options.helpers)
}

/**
 * Windows has no process groups. But there Node puts each child that is not detached into a job object, which ends it
 * with its parent. That covers the child, and the helpers that Node processes start.
 */
function spawnInJob(command: string, args: readonly string[], options: GroupOptions): ProcessGroup {
  const child = spawn(command, args, { windowsHide: true, ...options, detached: false })
  if (child.pid === undefined) return { child, signalAll: () => {}, ended: Promise.resolve() }
  const stopped = Promise.withResolvers<void>()
  const signalAll = (signal: NodeJS.Signals): void => {
    stopped.resolve()
    child.kill(signal)
  }
  const untilEnded = async (): Promise<void> => {
    await exitOf(child)
    if (options.helpers !== undefined) await untilOutputCloses(child, options.helpers, stopped.promise, () => [])
  }
  return { child, signalAll, ended: untilEnded() }
}

class RunningGroup implements ProcessGroup {
  readonly child: ChildProcess
  readonly ended: Promise<void>
  readonly #tree: ProcessTree
  readonly #stopped = Promise.withResolvers<void>()
  /** The strongest signal that the caller has sent to end it. */
  #stoppedBy: 'SIGTERM' | 'SIGKILL' | undefined
  #hasEndedHelpers = false

  constructor(child: ChildProcess, tree: ProcessTree, watcher: RootWatcher, policy: HelperPolicy | undefined) {
    this.child = child
    this.#tree = tree
    this.ended = this.#untilEnded(watcher, policy)
  }

  readonly hasEndedHelpers = (): boolean => this.#hasEndedHelpers

  readonly signalAll = (signal: NodeJS.Signals): void => {
    this.#tree.signal(signal)
    if (signal !== 'SIGTERM' && signal !== 'SIGKILL') return
    if (this.#stoppedBy !== 'SIGKILL') this.#stoppedBy = signal
    this.#stopped.resolve()
  }

  async #untilEnded(watcher: RootWatcher, policy: HelperPolicy | undefined): Promise<void> {
    await exitOf(this.child)
    if (policy !== undefined)
      await untilOutputCloses(this.child, policy, this.#stopped.promise, () => this.#tree.list())
    while (this.#stoppedBy === 'SIGTERM' && this.#tree.signal(0)) await delay(GRACE_POLL_MS)
    await this.#endHelpers(policy)
    await watcher.stop()
  }

  async #endHelpers(policy: HelperPolicy | undefined): Promise<void> {
    const helpers = await this.#tree.end(() => {
      this.#hasEndedHelpers = true
      if (this.#stoppedBy === undefined) policy?.warn(describeLeftHelpers(this.#tree.list()))
    })
    if (helpers === 'stuck') areaLog('deploy').warn(`a helper of process ${this.child.pid} has not ended after SIGKILL`)
  }
}

async function exitOf(child: ChildProcess): Promise<void> {
  await new Promise((resolve) => child.once('exit', resolve))
}

function startTimeOf(pid: number): number | undefined {
  try {
    return hasProcFiles() ? readStat(pid)?.startedAt : undefined
  } catch {
    // No file descriptor is left. The tree also finds the child by its group.
    return undefined
  }
}
