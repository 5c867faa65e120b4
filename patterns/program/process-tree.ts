// This module imports nothing of the library, so that end-orphans.ts starts quickly.
import { spawnSync } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { hasProcFiles, listProcesses, type ProcessStat, readProcFile } from './proc-files.ts'

/** Holds a random value for each program. Its helpers inherit it, also those that leave its process group. */
export const MARKER_VARIABLE = 'GREENROOM_PROCESS_TREE'

/** Processes that a program or its parent leaves behind get SIGTERM this long after its end. @limit Internal */
// Above ORPHAN_GRACE_MS, because a SIGTERM handler could cut an orphaned actor's clean-up short.
const HELPER_EXIT_MS = 450
/** Processes that a program or its parent has left behind get SIGKILL this long after SIGTERM. @limit Internal */
const HELPER_GRACE_MS = 1_000
/** The wait for killed processes. One that hangs in the kernel is then given up. @limit Internal */
const HELPER_KILL_MS = 5_000
/** Between checks for remaining processes. @limit Internal */
const HELPER_POLL_MS = 40
const PS_MS = 5_000

/**
 * A process that leads a session of its own, with its descendants.
 *
 * Without /proc, this is its process group, and the groups of its descendants when it is signalled. With /proc, a process
 * is a member if:
 * - a member is its parent, or has founded its process group. No stranger can join that, because groups do not span
 *   sessions. This finds Chromium's subprocesses, which overwrite their environment.
 * - it has lost its parent, and has the marker in its environment.
 */
export class ProcessTree {
  readonly #marker: string
  /** No member is older than the leader. */
  readonly #startedAt: number
  /** The start time of each member, by pid. */
  #members = new Map<number, number>()
  /** An empty group is dropped for good, because the system may give its id to a stranger. */
  #groups: Set<number>

  /** @param startedAt the leader's {@link ProcessStat.startedAt}, if known */
  constructor(leader: number, startedAt: number | undefined, marker: string) {
    this.#marker = `${MARKER_VARIABLE}=${marker}`
    this.#startedAt = startedAt ?? 0
    this.#groups = new Set([leader])
    if (startedAt !== undefined) this.#members.set(leader, startedAt)
  }

  /** Sends a signal to each member once. Returns whether any has received it. */
  signal(signal: NodeJS.Signals | 0): boolean {
    const reached = this.#findTargets(signal !== 0).filter((target) => trySignal(target, signal))
    return reached.length > 0
  }

  /** The name and pid of each running member. None without /proc. Arguments are left out, as they may hold a secret. */
  list(): string[] {
    const running = this.#findMembers()?.filter(({ hasExited }) => !hasExited) ?? []
    return running.map(({ name, pid }) => `${name} ${pid}`)
  }

  /**
   * Ends all members, and resolves as soon as none is left. `stuck`: one has survived SIGKILL.
   *
   * @param beforeSignal called if they do not exit by themselves
   */
  async end(beforeSignal?: () => void): Promise<'exited' | 'signalled' | 'stuck'> {
    if (await this.#signalUntilGone(0, HELPER_EXIT_MS)) return 'exited'
    beforeSignal?.()
    this.signal('SIGTERM')
    if (await this.#signalUntilGone(0, HELPER_GRACE_MS)) return 'signalled'
    return (await this.#signalUntilGone('SIGKILL', HELPER_KILL_MS)) ? 'signalled' : 'stuck'
  }

  async #signalUntilGone(signal: 'SIGKILL' | 0, timeoutMs: number): Promise<boolean> {
    const deadline = performance.now() + timeoutMs
    while (this.signal(signal)) {
      if (performance.now() >= deadline) return false
      await delay(HELPER_POLL_MS)
    }
    return true
  }

  /** The targets for kill(2). It names groups where it can, so that a process that is just forking cannot escape. */
  #findTargets(isSignal: boolean): number[] {
    const members = this.#findMembers()
    if (members === undefined) {
      this.#groups = new Set([...this.#groups].filter((group) => trySignal(-group, 0)))
      // A mere check does without `ps`, which is slow.
      if (isSignal && this.#groups.size > 0) this.#addGroupsOfDescendants()
      return [...this.#groups].map((group) => -group)
    }
    // In a container without an init, nobody reaps a zombie.
    const running = members.filter(({ hasExited }) => !hasExited)
    return [...new Set(running.map(({ pid, group }) => (this.#groups.has(group) ? -group : pid)))]
  }

  /** If `ps` fails, it adds none, and the known groups are still signalled. */
  #addGroupsOfDescendants(): void {
    const args = ['-A', '-o', 'pid=', '-o', 'ppid=', '-o', 'pgid=']
    const { stdout } = spawnSync('/bin/ps', args, { encoding: 'latin1', timeout: PS_MS })
    const all = Array.from(String(stdout).matchAll(/(\d+) +(\d+) +(\d+)/g), (row) => row.slice(1).map(Number))
    // The loop also visits the groups that it adds.
    for (const known of this.#groups) {
      const pids = new Set(all.filter(([, , group]) => group === known).map(([pid]) => pid))
      for (const [, parent, group] of all) if (pids.has(parent) && group! > 1) this.#groups.add(group!)
    }
  }

  #findMembers(): ProcessStat[] | undefined {
    if (!hasProcFiles()) return undefined
    try {
      const all = listProcesses()
      this.#forgetReusedIds(all)
      const members = this.#selectMembers(all)
      this.#remember(members)
      return members
    } catch {
      // No file descriptor is left. The known groups can be signalled without one.
      return undefined
    }
  }

  #forgetReusedIds(all: readonly ProcessStat[]): void {
    // Without the leader's start time, there is nothing to compare.
    if (this.#members.size === 0) return
    for (const { pid, startedAt } of all) {
      if (this.#members.get(pid) === startedAt) continue
      this.#members.delete(pid)
      this.#groups.delete(pid)
    }
  }

  #selectMembers(all: readonly ProcessStat[]): ProcessStat[] {
    const reapers = possibleReapers(all)
    const isKnown = ({ pid, group }: ProcessStat): boolean => this.#members.has(pid) || this.#groups.has(group)
    // The marker alone proves nothing: a daemon, such as tmux, may start a process with its client's environment.
    const isMarkedOrphan = ({ pid, parent, startedAt }: ProcessStat): boolean =>
      startedAt >= this.#startedAt &&
      reapers.has(parent) &&
      readProcFile(pid, 'environ').split('\0').includes(this.#marker)
    const members = new Set(all.filter((one) => isKnown(one) || isMarkedOrphan(one)))
    // The loop also visits the members that it adds.
    for (const { pid } of members) {
      for (const one of all) if (one.parent === pid || one.group === pid) members.add(one)
    }
    return [...members]
  }

  #remember(members: readonly ProcessStat[]): void {
    this.#members = new Map(members.map(({ pid, startedAt }) => [pid, startedAt]))
    const groups = members.map(({ group }) => group)
    this.#groups = new Set(groups.filter((group) => this.#groups.has(group) || this.#members.has(group)))
  }
}

/** The processes that may adopt an orphan: init, and any ancestor of this process, such as `systemd --user`. */
function possibleReapers(all: readonly ProcessStat[]): Set<number> {
  const parents = new Map(all.map(({ pid, parent }) => [pid, parent]))
  const reapers = new Set([1, process.ppid])
  for (const pid of reapers) reapers.add(parents.get(pid) ?? 1)
  return reapers
}

function trySignal(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal)
  } catch {
    // It has ended, or runs as another user. Waiting for it would be useless either way.
    return false
  }
}
