import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { areaLog } from '../../node/actor/log.ts'
import { hasSignals } from '../../node/system/platform.ts'
import { hasProcFiles, readStat } from './proc-files.ts'
import { MARKER_VARIABLE, ProcessTree } from './process-tree.ts'
import { RootWatcher } from './root-watcher.ts'

/** A child process with its helpers: the processes that it starts, and their descendants. */
export interface ProcessGroup {
  readonly child: ChildProcess
  /** Signals the child and its helpers. Does nothing once they are gone. */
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
export function spawnGroup(command: string, args: readonly string[], options: SpawnOptions): ProcessGroup {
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
  let hasEndedHelpers = false
  const ended = endAfterExit(child, tree, watcher).then((hadToSignal) => {
    hasEndedHelpers = hadToSignal
  })
  return { child, signalAll: (signal) => void tree.signal(signal), ended, hasEndedHelpers: () => hasEndedHelpers }
}

/**
 * Windows has no process groups. But there Node puts each child that is not detached into a job object, which ends it
 * with its parent. That covers the child, and the helpers that Node processes start.
 */
function spawnInJob(command: string, args: readonly string[], options: SpawnOptions): ProcessGroup {
  const child = spawn(command, args, { windowsHide: true, ...options, detached: false })
  if (child.pid === undefined) return { child, signalAll: () => {}, ended: Promise.resolve() }
  return { child, signalAll: (signal) => void child.kill(signal), ended: exitOf(child) }
}

/** Returns whether a helper had to be signalled. */
async function endAfterExit(child: ChildProcess, tree: ProcessTree, watcher: RootWatcher): Promise<boolean> {
  await exitOf(child)
  const helpers = await tree.end()
  if (helpers === 'stuck') areaLog('deploy').warn(`a helper of process ${child.pid} has not ended after SIGKILL`)
  await watcher.stop()
  return helpers !== 'exited'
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
