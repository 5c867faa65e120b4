import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { type Milliseconds, toMs } from '../node/scopes/times.ts'
import { eventually } from './eventually.ts'

/** A process as the system lists it. */
export interface LiveProcess {
  readonly pid: number
  readonly ppid: number
  /** Its command line. */
  readonly command: string
}

/** Tracks the processes that were started after {@link watchProcesses} was called. */
export interface ProcessWatcher {
  /** Returns the new descendants that are still alive. On Linux this includes orphans. */
  list(): LiveProcess[]
  /**
   * Waits until all new descendants have exited.
   *
   * @param timeout in milliseconds; default 5,000
   * @throws Error with the command lines of the remaining processes. They are killed, so that later tests are
   *   unaffected.
   */
  expectNoneLeft(timeout?: Milliseconds): Promise<void>
}

interface Entry extends LiveProcess {
  /** Distinguishes a process from a later one with the same pid. */
  readonly key: string
  readonly marked: boolean
}

const onLinux = existsSync('/proc/self/environ')
/** An inherited environment variable that identifies a descendant even after init has adopted it. */
const MARKER = 'GREENROOM_TEST_TREE'
const mark = randomUUID()

/**
 * Records the current descendants of this process. A test can then check that it leaves no new ones.
 *
 * @example
 * ```ts
 * const processes = watchProcesses()
 * await run(main)
 * await processes.expectNoneLeft()
 * ```
 */
export function watchProcesses(): ProcessWatcher {
  if (!process.env[MARKER]?.includes(mark)) process.env[MARKER] = [process.env[MARKER], mark].filter(Boolean).join(':')
  const before = new Set(descendants().map((entry) => entry.key))
  const left = (): Entry[] => descendants().filter((entry) => !before.has(entry.key))
  return {
    list: () => left().map(({ pid, ppid, command }) => ({ pid, ppid, command })),
    expectNoneLeft: async (timeout = 5_000) => {
      const ms = toMs(timeout, 'expectNoneLeft')
      try {
        await eventually('no process left', () => left().length === 0, ms)
      } catch (cause) {
        const leaked = left()
        if (leaked.length === 0) return
        for (const { pid } of leaked) kill(pid)
        throw new Error(`processes were left behind:\n${leaked.map(show).join('\n')}`, { cause })
      }
    },
  }
}

function descendants(): Entry[] {
  const all = onLinux ? fromProc() : fromPs()
  const found = new Map<number, Entry>()
  const ids = new Set([process.pid])
  for (let grown = true; grown;) {
    grown = false
    for (const entry of all) {
      if (ids.has(entry.pid) || !(entry.marked || ids.has(entry.ppid))) continue
      ids.add(entry.pid)
      found.set(entry.pid, entry)
      grown = true
    }
  }
  return [...found.values()]
}

function fromProc(): Entry[] {
  const ownStart = readStat(process.pid)?.startedAt ?? 0
  const entries: Entry[] = []
  for (const name of readdirSync('/proc')) {
    const pid = Number(name)
    const stat = Number.isInteger(pid) ? readStat(pid) : undefined
    // Most processes are older than this one. They cannot descend from it, so their other files are not read.
    if (stat === undefined || stat.startedAt < ownStart) continue
    const command = read(`/proc/${pid}/cmdline`).replaceAll('\0', ' ').trim() || `[${stat.name}] ${stat.state}`
    const marked = read(`/proc/${pid}/environ`).includes(mark)
    entries.push({ pid, ppid: stat.ppid, command, key: `${pid}@${stat.startedAt}`, marked })
  }
  return entries
}

function readStat(pid: number): { name: string; state: string; ppid: number; startedAt: number } | undefined {
  // The name is in parentheses and may itself contain any character.
  const [, name, rest] = /^\d+ \((.*)\) (.*)$/s.exec(read(`/proc/${pid}/stat`)) ?? []
  if (name === undefined || rest === undefined) return undefined
  const fields = rest.split(' ')
  return { name, state: fields[0] ?? '?', ppid: Number(fields[1]), startedAt: Number(fields[19]) }
}

function fromPs(): Entry[] {
  const ps = spawnSync('ps', ['-eo', 'pid,ppid,args'], { encoding: 'utf8' })
  if (ps.error !== undefined)
    throw new Error('watching processes needs /proc or ps: run this test on Linux or macOS', { cause: ps.error })
  const lines = ps.stdout.split('\n').map((line) => /^\s*(\d+)\s+(\d+)\s+(.*)$/.exec(line))
  return lines
    .filter((line) => line !== null)
    .map(([, pid, ppid, command]) => ({
      pid: Number(pid),
      ppid: Number(ppid),
      command: command!,
      key: `${pid} ${command}`,
      marked: false,
    }))
    .filter((entry) => entry.pid !== ps.pid)
}

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    // The process has exited, or belongs to another user.
    return ''
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch {
    // The process has already exited.
  }
}

function show({ pid, ppid, command }: LiveProcess): string {
  return `  ${pid} (parent ${ppid}): ${command}`
}

/**
 * Returns a check for leaked processes, sockets, handles and timers. It records the present ones, and the check waits
 * until no additional ones remain.
 *
 * With jest, save the check in `beforeEach`, and call it in `afterEach`.
 *
 * @param timeout of the check in milliseconds; default 5,000
 * @returns the check to call after the test. It throws an Error that lists the leaks, and kills leaked processes.
 * @example
 * ```ts
 * import { beforeEach } from 'vitest'
 *
 * // vitest calls what a hook returns when the test is over; with node:test: t.after(watchLeftovers())
 * beforeEach(() => watchLeftovers())
 * ```
 */
export function watchLeftovers(timeout: Milliseconds = 5_000): () => Promise<void> {
  const ms = toMs(timeout, 'watchLeftovers')
  const processes = watchProcesses()
  const expectNoneOpen = watchResources(ms)
  return async () => {
    await processes.expectNoneLeft(ms)
    await expectNoneOpen()
  }
}

/** The part of {@link watchLeftovers} that looks only at this process: its sockets, handles and timers. */
export function watchResources(ms: number): () => Promise<void> {
  // Node opens these at their first use, and they would count as leftovers.
  const _stdio = [process.stdout, process.stderr]
  const before = countResources()
  return async () => {
    await eventually('nothing is left', () => expectEmpty(resourcesBeyond(before)), ms)
  }
}

/** Counts the resources that keep the event loop alive, by kind, such as `Timeout` or `TCPSocketWrap`. */
function countResources(): Map<string, number> {
  const counts = new Map<string, number>()
  for (const kind of process.getActiveResourcesInfo()) counts.set(kind, (counts.get(kind) ?? 0) + 1)
  return counts
}

function resourcesBeyond(before: ReadonlyMap<string, number>): string[] {
  return [...countResources()]
    .map(([kind, count]) => [kind, count - (before.get(kind) ?? 0)] as const)
    .filter(([, more]) => more > 0)
    .map(([kind, more]) => `${more} × ${kind}`)
}

function expectEmpty(left: readonly string[]): true {
  if (left.length > 0) throw new Error(`still open: ${left.join(', ')}`)
  return true
}
