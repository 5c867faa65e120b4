// Reads Linux's /proc.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'

export interface ProcessStat {
  readonly pid: number
  readonly name: string
  readonly parent: number
  readonly group: number
  /** Ticks since boot. Tells a process from a later one with the same pid. */
  readonly startedAt: number
  readonly hasExited: boolean
}

/** Whether /proc exists, and shows the pids of this process's namespace. */
export function hasProcFiles(): boolean {
  try {
    return process.platform === 'linux' && readlinkSync('/proc/self') === String(process.pid)
  } catch {
    // It is not mounted.
    return false
  }
}

export function listPids(): number[] {
  return readdirSync('/proc').map(Number).filter(Number.isInteger)
}

export function listProcesses(): ProcessStat[] {
  const stats = new Map(listPids().map((pid) => [pid, readStat(pid)]))
  // A process may have forked and exited meanwhile, as a daemon does. One listing would show neither of the two.
  for (const pid of listPids()) if (!stats.has(pid)) stats.set(pid, readStat(pid))
  return [...stats.values()].filter((stat) => stat !== undefined)
}

/** Undefined if the process is gone. */
export function readStat(pid: number): ProcessStat | undefined {
  const text = readProcFile(pid, 'stat')
  if (text === '') return undefined
  // The command may contain spaces and parentheses. Field 3 follows its last ')' (proc_pid_stat(5)).
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const [state, parent, group] = fields
  const threads = Number(fields[17])
  return {
    pid,
    name: text.slice(text.indexOf('(') + 1, text.lastIndexOf(')')),
    parent: Number(parent),
    group: Number(group),
    startedAt: Number(fields[19]),
    // The state is that of the main thread. The ports stay open until the last thread has ended.
    hasExited: (state === 'Z' || state === 'X') && threads <= 1,
  }
}

/**
 * Empty if the process is gone, or belongs to another user.
 *
 * @throws Error if this process has no file descriptor left
 */
export function readProcFile(pid: number, name: string): string {
  try {
    // Node reads UTF-8 in one native call, which takes half the time of any other encoding.
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(code)) return ''
    throw error
  }
}
