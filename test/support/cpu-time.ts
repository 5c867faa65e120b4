import { readFileSync } from 'node:fs'

/** Linux reports CPU time in hundredths of a second. */
const TICK_MS = 10

/** Milliseconds of CPU that this process has used. On Linux that includes the descendants that were waited for. */
export function cpuTimeMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000 + (process.platform === 'linux' ? childrenMs() : 0)
}

function childrenMs(): number {
  const stat = readFileSync('/proc/self/stat', 'utf8')
  // The fields after the command's name begin with the third. The 16th and 17th are `cutime` and `cstime`.
  const [user, system] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(13, 15)
  return (Number(user) + Number(system)) * TICK_MS
}
