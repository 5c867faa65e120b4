// Starves processes of CPU time with SIGSTOP and SIGCONT, as cpulimit does. It needs no cgroup.
import { existsSync, readFileSync } from 'node:fs'

const TICK_MS = 4
/** The CPU time that a stopped process saves up before it runs again. A sleeping one can save no more. */
const BURST_MS = 5

interface Limited {
  readonly pid: number
  usedMs: number
  creditMs: number
  isStopped: boolean
}

/** Gives the main thread of each process this share of a core, until the result is disposed. */
export function limitCpu(pids: readonly number[], share: number): Disposable {
  const all = pids.map((pid): Limited => ({ pid, usedMs: cpuMsOf(pid), creditMs: 0, isStopped: true }))
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  let last = performance.now()
  const timer = setInterval(() => {
    const now = performance.now()
    for (const one of all.filter(exists)) account(one, share * (now - last))
    last = now
  }, TICK_MS)
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer)
      for (const { pid } of all.filter(exists)) process.kill(pid, 'SIGCONT')
    },
  }
}

function exists({ pid }: Limited): boolean {
  return existsSync(`/proc/${pid}`)
}

function account(one: Limited, earnedMs: number): void {
  const usedMs = one.isStopped ? one.usedMs : cpuMsOf(one.pid)
  one.creditMs = Math.min(BURST_MS, one.creditMs + earnedMs - (usedMs - one.usedMs))
  one.usedMs = usedMs
  const mustStop = one.creditMs < (one.isStopped ? BURST_MS : 0)
  if (mustStop !== one.isStopped) process.kill(one.pid, mustStop ? 'SIGSTOP' : 'SIGCONT')
  one.isStopped = mustStop
}

function cpuMsOf(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e6
}
