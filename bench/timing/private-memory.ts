import { readFileSync } from 'node:fs'

/** The resident MB that a process shares with no other, which is what one more such process costs. NaN except on Linux. */
export function privateMbOf(pid: number): number {
  if (process.platform !== 'linux') return Number.NaN
  const lines = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8').matchAll(/^Private_\w+: +(\d+) kB/gm)
  return lines.reduce((sum, [, kib]) => sum + Number(kib) * 1_024, 0) / 1_000_000
}
